import { type Address, hashOf, hmacOf, type Runtime, sameSecret } from "@ottla/runtime";
import { escapeControlCharacters, type ScramMechanism, scramMechanisms, SCRAM_ITERATIONS } from "@ottla/protocol";
import type { Sasl, SaslProvider, TokenWithExtensions } from "../../transport/sasl-options.ts";

const NONCE_BYTES = 24;
/** Kafka allows 16 384. Other brokers may use more, but a broker must not be able to keep this process busy for minutes. */
const MAX_ITERATIONS = 1_000_000;
const MAX_QUOTE_LENGTH = 500;

/** Sends one message of the mechanism, and resolves to the broker's. */
type Send<Message = string> = (message: Message) => Promise<Message>;

/** The client's side of one authentication. */
export interface Exchange {
  run(send: Send<Uint8Array>): Promise<void>;
  /** Makes a text of the broker fit for errors and logs. It may repeat the message that it refuses, with the password or token. */
  quote(text: string): string;
}

/** The broker's messages do not complete the exchange. The text follows the name of the broker. */
export class ExchangeFailed extends Error {}

/** Gets the credentials, which may take a while, before the connection is occupied with the exchange. */
export async function prepareExchange(
  { host, address }: { readonly host: Runtime; readonly address: Address },
  mechanism: string,
  secret: Sasl["secret"],
): Promise<Exchange> {
  if ("provider" in secret) return { run: (send) => providerExchange(secret.provider, address, send), quote: shortened };
  if ("token" in secret) return oauthBearer(await secret.token());
  const { user } = secret;
  const password = await secret.password();
  const scram = scramMechanisms.find(({ name }) => name === mechanism);
  // SCRAM does not send the password.
  if (scram !== undefined) return { run: (send) => scramExchange(host, scram, { user, password }, asText(send)), quote: shortened };
  // RFC 4616
  return { run: async (send) => void (await asText(send)(`\0${user}\0${password}`)), quote: hiding(password) };
}

async function providerExchange(provider: SaslProvider, address: Address, send: Send<Uint8Array>): Promise<void> {
  let last: Promise<unknown> = Promise.resolve();
  let hasEnded = false;
  const sendInTurn: Send<Uint8Array> = (message) => {
    // It would take the response to another request.
    if (hasEnded) return Promise.reject(new Error(`Cannot send a message of ${provider.mechanism} after authenticate has returned`));
    const response = last.then(() => send(message));
    last = response;
    return response;
  };
  try {
    await provider.authenticate({ ...address }, sendInTurn);
  } finally {
    hasEnded = true;
    // Providers wrap or swallow errors, but the client must tell wrong credentials from a broken connection.
    await last;
  }
}

function asText(send: Send<Uint8Array>): Send {
  return async (message) => Buffer.from(await send(Buffer.from(message))).toString();
}

function shortened(text: string): string {
  return escapeControlCharacters(text.slice(0, MAX_QUOTE_LENGTH));
}

/** Leaves a short secret alone where it is only a part of a word, because the gaps would give it away. */
function hiding(secret: string): Exchange["quote"] {
  const isWord = /^\w{0,7}$/.test(secret);
  return (text) => shortened(secret === "" ? text : text.replaceAll(isWord ? new RegExp(`\\b${secret}\\b`, "g") : secret, "[hidden]"));
}

/** RFC 7628 */
function oauthBearer({ value: token, extensions }: TokenWithExtensions): Exchange {
  const pairs = Object.entries({ auth: `Bearer ${token}`, ...extensions }).map(([name, value]) => `${name}=${value}\x01`);
  const quote = hiding(token);
  const run = async (send: Send): Promise<void> => {
    // A broker that rejects the token answers with an error in JSON, and fails the authentication once that is acknowledged.
    const answer = await send(`n,,\x01${pairs.join("")}\x01`);
    if (!/"status"\s*:/.test(answer)) return;
    await send("\x01");
    throw new ExchangeFailed(`rejects the token: ${quote(answer)}`);
  };
  return { run: (send) => run(asText(send)), quote };
}

/** RFC 5802, without channel binding. Like Kafka's clients, it takes passwords as they are, without SASLprep. */
async function scramExchange(
  { random, deriveKey }: Runtime,
  { name, hash }: ScramMechanism,
  { user, password }: { readonly user: string; readonly password: string },
  send: Send,
): Promise<void> {
  const ownNonce = Buffer.from(random.bytes(NONCE_BYTES)).toString("hex");
  const first = `n=${user.replaceAll("=", "=3D").replaceAll(",", "=2C")},r=${ownNonce}`;
  const challenge = await send(`n,,${first}`);
  const [, nonce = "", salt = "", count = ""] = /^r=([^,]+),s=([^,]+),i=(\d+)(?:,|$)/.exec(challenge) ?? [];
  if (!nonce.startsWith(ownNonce)) throw new ExchangeFailed(`sends an invalid ${name} challenge`);
  const iterations = Number(count);
  // With few iterations, whoever imitates a broker could cheaply guess the password from the proof.
  if (iterations < SCRAM_ITERATIONS.min || iterations > MAX_ITERATIONS)
    throw new ExchangeFailed(`asks for ${iterations} iterations of ${name}; ${SCRAM_ITERATIONS.min} to ${MAX_ITERATIONS} are allowed`);
  const saltedPassword = await deriveKey(hash, password, Buffer.from(salt, "base64"), iterations);
  // "biws" is the header "n,," in base64.
  const withoutProof = `c=biws,r=${nonce}`;
  const signed = `${first},${challenge},${withoutProof}`;
  const clientKey = hmacOf(hash, saltedPassword, "Client Key");
  const proof = hmacOf(hash, hashOf(hash, clientKey), signed).map((byte, at) => byte ^ (clientKey[at] ?? 0));
  const last = await send(`${withoutProof},p=${Buffer.from(proof).toString("base64")}`);
  const signature = Buffer.from(/^v=([^,]+)/.exec(last)?.[1] ?? "", "base64");
  if (!sameSecret(signature, hmacOf(hash, hmacOf(hash, saltedPassword, "Server Key"), signed)))
    throw new ExchangeFailed(`does not prove that it knows the password (its ${name} signature is wrong), so it may be an impostor`);
}
