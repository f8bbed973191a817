import { type Exchange, type SaslReply, decodeUtf8 } from "./exchange.ts";
import { AuthenticationFailed } from "./failure.ts";
import { identityOf } from "./identity.ts";
import type { PasswordVerifier } from "./passwords.ts";

/** PLAIN (RFC 4616): the client sends name and password. The error texts are for the broker's log; "it" in them is the client. */
export class PlainExchange implements Exchange {
  readonly #passwords: PasswordVerifier;

  constructor(passwords: PasswordVerifier) {
    this.#passwords = passwords;
  }

  /** The user that the message names, so that the caller can limit the attempts per user. */
  userOf(message: Uint8Array): string | null {
    return decodeUtf8(message)?.split("\0")[1] ?? null;
  }

  async next(message: Uint8Array): Promise<SaslReply> {
    const [authorizationId, user, password, ...more] = decodeUtf8(message)?.split("\0") ?? [];
    if (authorizationId === undefined || user === undefined || password === undefined || more.length > 0)
      throw new AuthenticationFailed("malformed", "its PLAIN message is not a name and a password with a NUL before each");
    if (user === "" || password === "") throw new AuthenticationFailed("malformed", "it sends no user name or an empty password");
    if (authorizationId !== "" && authorizationId !== user)
      throw new AuthenticationFailed("malformed", "it asks to act as another user (authorization id), which is not supported");
    const credential = await this.#passwords.check(user, password);
    return { bytes: new Uint8Array(), identity: identityOf(user, "password"), credential };
  }
}
