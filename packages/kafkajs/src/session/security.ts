import { isIP } from "node:net";
import { connect, type ConnectionOptions } from "node:tls";
import type { OttlaOptions, SaslProvider, SocketFactory } from "@ottla/client";
import type { AuthenticationProviderArgs, KafkaConfig, Logger, Mechanism, Unchecked } from "../api/client.ts";
import { KafkaJSSASLAuthenticationError } from "../api/errors.ts";

const LENGTH_BYTES = 4;
const KEEPALIVE_MS = 60_000;

export function socketFactoryOf({ ssl, socketFactory }: KafkaConfig): SocketFactory | undefined {
  // A factory gets `ssl` as it was given, although its type allows only an object.
  if (socketFactory)
    return ({ host, port }, onConnect) => socketFactory({ host, port, ssl: (ssl ?? null) as ConnectionOptions, onConnect });
  if (!ssl) return undefined;
  const options = typeof ssl === "object" ? ssl : {};
  return ({ host, port }, onConnect) =>
    connect({ host, port, ...(isIP(host) === 0 && { servername: host }), ...options }, onConnect).setKeepAlive(true, KEEPALIVE_MS);
}

export function credentialsOf({ sasl }: KafkaConfig, logger: Logger): Partial<OttlaOptions> {
  if (!sasl) return {};
  const mechanism = sasl.mechanism.toUpperCase();
  const hasPassword = mechanism === "PLAIN" || mechanism === "SCRAM-SHA-256" || mechanism === "SCRAM-SHA-512";
  if ("authenticationProvider" in sasl && typeof sasl.authenticationProvider === "function")
    return { saslProvider: { mechanism, authenticate: customExchange(sasl, logger.namespace(`SaslAuthenticator-${mechanism}`)) } };
  if (hasPassword && "username" in sasl && sasl.username && sasl.password != null)
    // As in kafkajs, the password is read for each connection, so a program can change it.
    return { saslMechanism: mechanism, user: sasl.username, password: () => sasl.password };
  if (mechanism === "OAUTHBEARER" && "oauthBearerProvider" in sasl) return { token: (): Unchecked => sasl.oauthBearerProvider() };
  if (mechanism === "AWS" && "accessKeyId" in sasl) {
    const message = [sasl.authorizationIdentity, sasl.accessKeyId, sasl.secretAccessKey, sasl.sessionToken].join("\0");
    return { saslProvider: { mechanism, authenticate: async (_, send) => void (await send(Buffer.from(message))) } };
  }
  const needed = hasPassword ? "username and password" : { OAUTHBEARER: "oauthBearerProvider", AWS: "accessKeyId" }[mechanism];
  throw new KafkaJSSASLAuthenticationError(`The SASL mechanism ${mechanism} needs sasl.${needed ?? "authenticationProvider"}`);
}

function customExchange(sasl: Mechanism, logger: Logger): SaslProvider["authenticate"] {
  return async ({ host, port }, send) => {
    const saslAuthenticate: AuthenticationProviderArgs["saslAuthenticate"] = async ({ request, response }) => {
      const message = (await request.encode()).subarray(LENGTH_BYTES);
      const answer = await send(message);
      const length = Buffer.alloc(LENGTH_BYTES);
      length.writeInt32BE(answer.length);
      return response?.parse(await response.decode(Buffer.concat([length, answer])));
    };
    await sasl.authenticationProvider({ host, port, logger, saslAuthenticate }).authenticate();
  };
}
