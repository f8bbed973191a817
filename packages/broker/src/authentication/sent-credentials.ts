/** The credentials that a client of gRPC or HTTP sends. */
export type SentCredentials = { readonly user: string; readonly password: string } | { readonly token: string };

/** Reads the header `authorization`: Basic with name and password, or Bearer with a token.
 * @returns null for anything else */
export function parseAuthorizationHeader(header: string): SentCredentials | null {
  const [, scheme = "", value = ""] = /^(\w+) +(\S+)$/.exec(header.trim()) ?? [];
  if (scheme.toLowerCase() === "bearer") return { token: value };
  if (scheme.toLowerCase() !== "basic") return null;
  const [, user, password] = /^([^:]*):(.*)$/s.exec(Buffer.from(value, "base64").toString("utf8")) ?? [];
  return user === undefined || password === undefined ? null : { user, password };
}
