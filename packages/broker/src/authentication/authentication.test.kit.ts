import { hashOf, hmacOf, memoryHost } from "@ottla/host";
import { credentialChanges, type pb, scramKeys, type ScramMechanism, scramMechanisms } from "@ottla/protocol";

/** The records of a user with this password, one for each mechanism. */
export async function credentialsOf(user: string, password: string): Promise<pb.CredentialRecord[]> {
  const changes = await credentialChanges(memoryHost(), { user, password });
  return changes.map(({ mechanism, iterations, salt, saltedPassword }) => {
    const scram = scramOf(mechanism);
    return { user, mechanism, iterations, salt, ...scramKeys(scram, saltedPassword) };
  });
}

function scramOf(id: number): ScramMechanism {
  const scram = scramMechanisms.find((each) => each.id === id);
  if (scram === undefined) throw new Error(`there is no mechanism ${id}`);
  return scram;
}

/** The client's side of SCRAM. */
export class ScramClient {
  readonly #mechanism: ScramMechanism;
  readonly #user: string;
  readonly #password: string;
  readonly #nonce: string;

  constructor(mechanism: 1 | 2, user: string, password: string, nonce = "rOprNGfwEbeRWgbNEkqO") {
    this.#mechanism = scramOf(mechanism);
    this.#user = user;
    this.#password = password;
    this.#nonce = nonce;
  }

  get first(): Buffer {
    return Buffer.from(`n,,n=${this.#user},r=${this.#nonce}`);
  }

  /** @returns the last message of the client, and what the server must answer */
  async last(challenge: Uint8Array, repeat = (nonce: string) => nonce): Promise<{ message: Buffer; expected: string }> {
    const text = Buffer.from(challenge).toString();
    const [, nonce = "", salt = "", iterations] = /^r=([^,]+),s=([^,]+),i=(\d+)$/.exec(text) ?? [];
    const { hash } = this.#mechanism;
    const salted = await memoryHost().deriveKey(hash, this.#password, Buffer.from(salt, "base64"), Number(iterations));
    const clientKey = hmacOf(hash, salted, "Client Key");
    const signed = `n=${this.#user},r=${this.#nonce},${text},c=biws,r=${repeat(nonce)}`;
    const signature = hmacOf(hash, hashOf(hash, clientKey), signed);
    const proof = Buffer.from(clientKey.map((byte, i) => byte ^ (signature[i] ?? 0))).toString("base64");
    const expected = Buffer.from(hmacOf(hash, hmacOf(hash, salted, "Server Key"), signed)).toString("base64");
    return { message: Buffer.from(`c=biws,r=${repeat(nonce)},p=${proof}`), expected: `v=${expected}` };
  }
}
