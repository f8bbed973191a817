import { decodeName, type Exchange, type SaslReply, decodeUtf8 } from "./exchange.ts";
import { AuthenticationFailed } from "./failure.ts";
import type { TokenVerifier } from "./tokens.ts";

/** OAUTHBEARER (RFC 7628): the client sends a token that an identity provider has signed. */
export class OauthBearerExchange implements Exchange {
  readonly #tokens: TokenVerifier;

  constructor(tokens: TokenVerifier) {
    this.#tokens = tokens;
  }

  /** Other mechanisms return the user whose password is being tried, to limit the attempts per user. A token involves no password. */
  userOf(): null {
    return null;
  }

  /** Checks the client's only message, and returns the identity that its token proves. */
  async next(message: Uint8Array): Promise<SaslReply> {
    // The message is a GS2 header and key-value pairs (RFC 7628), each terminated by the character U+0001.
    const [header, ...pairs] = (decodeUtf8(message) ?? "").split("\u0001");
    const bearer = pairs.map((pair) => /^auth=bearer +(\S+)$/i.exec(pair)?.[1]).find((each) => each !== undefined);
    // The GS2 header: "n" or "y" (no channel binding), then an optional authorization id, as in "n,," or "n,a=ann,".
    const gs2 = /^[ny],(?:a=([^,]*))?,$/.exec(header ?? "");
    if (gs2 === null || bearer === undefined)
      throw new AuthenticationFailed("malformed", "its OAUTHBEARER message has no token (auth=Bearer …)");
    const identity = await this.#tokens.check(bearer);
    const [, authorizationId = ""] = gs2;
    if (authorizationId !== "" && `User:${decodeName(authorizationId)}` !== identity.principal)
      throw new AuthenticationFailed("malformed", "its authorization id names a different user than its token");
    return { bytes: new Uint8Array(), identity };
  }
}
