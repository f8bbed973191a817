/**
 * Puts the line breaks into PEM text that OpenSSL needs. They may be missing: Kafka allows PEM on one line of a settings file, and joined
 * files may lack the line break between them. In YAML the lines are indented.
 */
export function withPemLines(pem: string): string {
  return pem.replace(/[ \t]*-----BEGIN ([A-Z0-9 ]+)-----([A-Za-z0-9+/=\s]+)-----END \1-----/g, (_, kind: string, body: string) => {
    const lines = body.replace(/\s+/g, "").match(/.{1,64}/g) ?? [];
    return [`-----BEGIN ${kind}-----`, ...lines, `-----END ${kind}-----`, ""].join("\n");
  });
}
