/**
 * Why authentication failed. `missing`: no credentials. `name`: no user can have this name. `principal`: re-authentication as another user.
 * `rule`: a pattern in ssl.principal.mapping.rules is unusable. `starting`: this node is not ready. `token keys`: the JWKS could not be
 * read.
 */
type FailureKind =
  | "certificate"
  | "malformed"
  | "mechanism"
  | "missing"
  | "name"
  | "password"
  | "principal"
  | "starting"
  | "token"
  | "token keys"
  | "too many attempts"
  | "unknown user";

/** A client could not be authenticated. The message is for the log: it says why, and how to solve the problem. The client gets only
 * {@link failureTextForClient}. */
export class AuthenticationFailed extends Error {
  override readonly name = "AuthenticationFailed";
  /** The log lines of each kind are rate-limited. */
  readonly kind: FailureKind;

  constructor(kind: FailureKind, message: string) {
    super(message);
    this.kind = kind;
  }

  /**
   * The text for a client whose password was not checked: that client should retry, not conclude that its password is wrong. Null if the
   * credentials were refused.
   */
  get retryMessage(): string | null {
    return this.kind === "too many attempts" ? "Too many failed attempts to authenticate as this user; try again" : null;
  }
}

export function wrongPassword(user: string): AuthenticationFailed {
  return new AuthenticationFailed("password", `the password of user ${JSON.stringify(user)} is wrong; change it with: ottla user set`);
}

/** The text for the client. It is the same for an unknown user and for a wrong password. */
export function failureTextForClient(mechanism: string): string {
  return `Authentication failed: the credentials are not valid for ${mechanism}`;
}
