import type { X509Certificate } from "node:crypto";
import type { PeerCertificate } from "../../../network.ts";
import { javaName } from "./java-name.ts";

/** Extracts the names of the owner from a verified certificate. */
export function peerCertificate({
  subject,
  subjectAltName,
  raw,
}: Pick<X509Certificate, "subject" | "subjectAltName" | "raw">): PeerCertificate {
  return { subject: distinguishedName(subject), javaName: javaName(raw), alternativeNames: alternativeNames(subjectAltName ?? "") };
}

/**
 * Node.js gives one line per name component, from the country to the common name, already escaped as in RFC 2253. That RFC requires the
 * reverse order.
 */
function distinguishedName(subject: string | undefined): string {
  return (subject ?? "")
    .split("\n")
    .map((line) => line.replaceAll(" + ", "+"))
    .reverse()
    .join(",");
}

/** Node.js quotes an alternative name if it could be mistaken for several names. */
const NAME = /([^:,]+):("(?:[^"\\]|\\.)*"|[^,"]*)(?:, |$)/y;

function alternativeNames(text: string): string[] {
  const names: string[] = [];
  NAME.lastIndex = 0;
  // Each match is one `kind:name` of a list such as `DNS:a.example, URI:"a, b"`. A quoted name is a JSON string.
  for (let match = NAME.exec(text); match !== null && match[0] !== ""; match = NAME.exec(text)) {
    const [, kind = "", name = ""] = match;
    names.push(`${kind}:${name.startsWith('"') ? String(JSON.parse(name)) : name}`);
  }
  return names;
}
