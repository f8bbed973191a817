import { type DialledConnection, type Logger, NetworkError } from "@ottla/runtime";
import { assert, kafka, ProtocolError } from "@ottla/protocol";
import type { Sasl } from "../../transport/sasl-options.ts";
import type { Security } from "../../transport/security.ts";
import type { ApiVersions } from "./api-versions.ts";
import { explainNoAnswer, isClosedByPeer } from "./dial-errors.ts";
import { negotiate, type Negotiated, type Target } from "./dial.ts";
import { ExchangeFailed, prepareExchange } from "./mechanisms.ts";
import { ReauthenticatingConnection } from "./reauthenticating-connection.ts";
import { authenticate, offeredMechanisms, SaslRefused } from "./sasl.ts";

const { fetch, metadata, produce } = kafka.apis;

/** A connection that is ready for requests. Their correlation ids must be above 0. */
export interface KafkaConnection extends DialledConnection {
  readonly versions: ApiVersions;
}

export interface KafkaConnectionOptions extends Omit<Target, "tls"> {
  readonly logger: Logger;
  readonly security: Security;
  /** Called with the id of the broker's cluster. Throws if that is the wrong one. */
  readonly checkCluster: (clusterId: string) => void;
}

/** Connects to a broker, negotiates versions and authenticates.
 * @throws NetworkError, or ProtocolError if a retry cannot help; the error of the token function */
export async function openKafkaConnection(options: KafkaConnectionOptions): Promise<KafkaConnection> {
  const target = { ...options, tls: options.security.tls };
  const { sasl } = options.security;
  try {
    return await (sasl === null ? openAnonymous(target) : openAuthenticated(target, sasl));
  } catch (error) {
    if (!(error instanceof kafka.MalformedFrame)) throw error;
    throw new NetworkError({ kind: "closed-here", code: "MALFORMED", message: `it sends a malformed response: ${error.message}` });
  }
}

type Options = KafkaConnectionOptions & Target;

async function openAnonymous(options: Options): Promise<KafkaConnection> {
  const connection = await connect(options);
  try {
    await checkCluster(connection, options);
    return connection;
  } catch (error) {
    connection.close();
    // A listener with SASL closes the connection at the first request that needs authentication.
    const offered = isClosedByPeer(error) ? await askForMechanisms(options) : null;
    if (offered === null) throw error;
    const fix = "use the options user and password, or token";
    throw new ProtocolError("SASL_AUTHENTICATION_FAILED", `${options.label} requires authentication with ${offered.join(" or ")}: ${fix}`);
  }
}

/** Tries the mechanisms in turn, each on a new connection, because a user may have credentials for only one of them. */
async function openAuthenticated(options: Options, sasl: Sasl): Promise<KafkaConnection> {
  const { host } = options;
  const { secret } = sasl;
  const refusals: SaslRefused[] = [];
  for (const mechanism of sasl.mechanisms) {
    if (refusals.some(({ offered }) => !offered.includes(mechanism))) continue;
    const connection = await connect(options);
    try {
      const { own, versions } = connection;
      const exchange = await own.wait("The token function", prepareExchange(options, mechanism, secret));
      const session = await authenticate(own, { clock: host.clock, versions, mechanism }, exchange);
      sasl.mechanisms = [mechanism, ...sasl.mechanisms.filter((other) => other !== mechanism)];
      await checkCluster(connection, options);
      if (session.lifetimeMs === Infinity) return connection;
      return new ReauthenticatingConnection(connection, session, { ...options, versions, mechanism, secret });
    } catch (error) {
      connection.close();
      if (error instanceof ExchangeFailed) throw new ProtocolError("SASL_AUTHENTICATION_FAILED", `${options.label} ${error.message}`);
      if (!(error instanceof SaslRefused)) throw error;
      refusals.push(error);
    }
  }
  throw new ProtocolError("SASL_AUTHENTICATION_FAILED", explainRefusals(options, sasl, refusals));
}

function explainRefusals({ label, security }: Options, { mechanisms, secret }: Sasl, refusals: readonly SaslRefused[]): string {
  if (refusals.some(({ what }) => what === "listener"))
    return `${label} does not use SASL: leave out ${optionsOf(secret)}, or use the port of a listener with SASL`;
  const offered = refusals[0]?.offered ?? [];
  const plainHint =
    "user" in secret && security.tls === null && offered.includes("PLAIN") && !mechanisms.includes("PLAIN")
      ? '. It offers PLAIN, which without tls reveals the password to the network; to use it anyway, set saslMechanism: "PLAIN"'
      : "";
  const refused = refusals.findLast(({ what }) => what === "credentials");
  if (refused !== undefined) return `${label} refuses ${security.identityLabel}: ${refused.message}${plainHint}`;
  return `${label} does not offer the SASL mechanism ${mechanisms.join(" or ")}, only ${offered.join(", ")}${plainHint}`;
}

function optionsOf(secret: Sasl["secret"]): string {
  if ("provider" in secret) return "the option saslProvider";
  return "token" in secret ? "the option token" : "the options user and password";
}

async function askForMechanisms(options: Options): Promise<readonly string[] | null> {
  const connection = await connect(options);
  try {
    return await offeredMechanisms(connection.own);
  } finally {
    connection.close();
  }
}

async function connect(options: Options): Promise<Negotiated> {
  const connection = await negotiate(options).catch(async (error: unknown) => Promise.reject(await explainNoAnswer(options, error)));
  const unsupported = whyUnsupported(options.label, connection.versions);
  if (unsupported === null) return connection;
  connection.close();
  throw unsupported;
}

function whyUnsupported(label: string, versions: ApiVersions): ProtocolError | null {
  const [produceVersion = -1, fetchVersion = -1, metadataVersion = -1] = [produce, fetch, metadata].map((api) => versions.range(api)?.[1]);
  if (produceVersion < 0 && versions.range(kafka.apis.describeQuorum) !== null)
    return new ProtocolError(
      "UNSUPPORTED_ENDPOINT_TYPE",
      `${label} is the listener of a Kafka controller: use the port of a broker, 9092 by default`,
    );
  // The versions of Kafka 2.3. Other implementations report versions as low as these, although they are recent.
  if (produceVersion >= 7 && fetchVersion >= 11 && metadataVersion >= 7) return null;
  const has = `its highest versions of Produce, Fetch and Metadata are ${produceVersion}, ${fetchVersion} and ${metadataVersion}; 7, 11 and 7 are needed`;
  return new ProtocolError("UNSUPPORTED_VERSION", `${label} is too old for this client, which supports Kafka 3.6 and later: ${has}`);
}

/** An address may lead to another cluster than before, where a topic of the same name would take this client's records. */
async function checkCluster({ own, versions }: Negotiated, options: Options): Promise<void> {
  const version = versions.range(metadata)?.[1];
  assert(version !== undefined, "a broker without Metadata is rejected earlier");
  const { clusterId } = await own.request(metadata, version, { topics: [], allowAutoTopicCreation: false });
  options.checkCluster(clusterId ?? "");
}
