import { hashOf, hmacOf, sameSecret } from "@ottla/host";
import type { ScramMechanism } from "@ottla/protocol";
import { decodeName, type Exchange, type SaslReply, decodeUtf8 } from "./exchange.ts";
import { AuthenticationFailed, wrongPassword } from "./failure.ts";
import { identityOf } from "./identity.ts";
import type { FoundCredential, KnownCredentials } from "./known-credentials.ts";

/** The state that the server keeps from the first round, to check the client's second message. */
interface Challenge extends FoundCredential {
  readonly user: string;
  /** The GS2 header of the client's first message, which its second message repeats. */
  readonly header: string;
  readonly nonce: string;
  /** The first messages of client and server: the start of the AuthMessage that both sides sign. */
  readonly signed: string;
}

/**
 * SCRAM (RFC 5802) without channel binding: client and server prove to each other that they know the password, and neither sends it. Like
 * Kafka's clients, it takes passwords as they are, without SASLprep.
 */
export class ScramExchange implements Exchange {
  readonly #mechanism: ScramMechanism;
  readonly #credentials: KnownCredentials;
  readonly #serverNonce: string;
  #challenge: Challenge | null = null;

  /** @param serverNonce a random text of printable characters without commas, unique to this exchange */
  constructor(mechanism: ScramMechanism, credentials: KnownCredentials, serverNonce: string) {
    this.#mechanism = mechanism;
    this.#credentials = credentials;
    this.#serverNonce = serverNonce;
  }

  /** The user whose password the client's next message claims to prove; null before the first message. */
  userOf(): string | null {
    return this.#challenge?.user ?? null;
  }

  async next(message: Uint8Array): Promise<SaslReply> {
    const text = decodeUtf8(message) ?? "";
    return this.#challenge === null ? this.#begin(text) : this.#finish(this.#challenge, text);
  }

  #begin(text: string): SaslReply {
    // The client-first-message, such as "n,,n=ann,r=NONCE". `bare` is the part after the header; a nonce is printable ASCII without commas.
    // The header contains the flag for channel binding and the authorization id. Extensions may follow the nonce.
    const match = /^((?:n|y),(?:a=([^,]*))?,)(n=([^,]+),r=([!-+\--~]+)(?:,.*)?)$/s.exec(text);
    const [, header = "", authorizationId, bare = "", name = "", clientNonce = ""] = match ?? [];
    if (match === null) throw this.#malformed(text.startsWith("p=") ? "asks for channel binding, which is not offered" : "is malformed");
    const user = decodeName(name);
    if (user === null) throw this.#malformed("has a user name that is not escaped as RFC 5802 says");
    if (authorizationId !== undefined && authorizationId !== "" && decodeName(authorizationId) !== user)
      throw this.#malformed("asks to act as another user (authorization id), which is not supported");
    // An unknown user gets a fake credential (`isReal` is false) and fails only in the second round, so that clients cannot find out which
    // users exist.
    const found = this.#credentials.find(user, this.#mechanism);
    const nonce = clientNonce + this.#serverNonce;
    const { salt, iterations } = found.credential;
    const reply = `r=${nonce},s=${Buffer.from(salt).toString("base64")},i=${iterations}`;
    this.#challenge = { ...found, user, header, nonce, signed: `${bare},${reply}` };
    return { bytes: Buffer.from(reply), identity: null };
  }

  #finish({ credential, isReal, user, header, nonce, signed }: Challenge, text: string): SaslReply {
    // The client-final-message: "c=<GS2 header in base64>,r=<nonce>,p=<proof>", with optional extensions before the proof.
    const match = /^(c=([^,]+),r=([^,]+)(?:,.*)?),p=([A-Za-z0-9+/=]+)$/s.exec(text);
    const [, withoutProof = "", binding = "", repeated = "", proof = ""] = match ?? [];
    // Older versions of librdkafka send their own part of the nonce twice.
    if (match === null || binding !== Buffer.from(header).toString("base64") || !repeated.endsWith(nonce))
      throw this.#malformed("is malformed or does not match the client's first message");
    const { hash } = this.#mechanism;
    const message = `${signed},${withoutProof}`;
    // ClientProof is ClientKey XOR ClientSignature, so a second XOR recovers ClientKey, whose hash must be StoredKey.
    const clientKey = xor(hmacOf(hash, credential.storedKey, message), Buffer.from(proof, "base64"));
    const isProofValid = sameSecret(hashOf(hash, clientKey), credential.storedKey);
    if (!isReal) throw new AuthenticationFailed("unknown user", this.#credentials.whyMissing(user, this.#mechanism));
    if (!isProofValid) throw wrongPassword(user);
    const signature = Buffer.from(hmacOf(hash, credential.serverKey, message)).toString("base64");
    return { bytes: Buffer.from(`v=${signature}`), identity: identityOf(user, "password"), credential };
  }

  #malformed(what: string): AuthenticationFailed {
    return new AuthenticationFailed("malformed", `its ${this.#mechanism.name} message ${what}`);
  }
}

function xor(one: Uint8Array, other: Uint8Array): Uint8Array {
  return one.map((byte, i) => byte ^ (other[i] ?? 0));
}
