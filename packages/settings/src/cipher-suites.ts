import { list } from "./setting-types.ts";
import { InvalidValue, type Setting } from "./setting.ts";

/** The allowed cipher suites, all AEAD with forward secrecy. Maps the names that Kafka uses to those of OpenSSL. */
const suites: ReadonlyMap<string, string> = new Map([
  ["TLS_AES_256_GCM_SHA384", "TLS_AES_256_GCM_SHA384"],
  ["TLS_CHACHA20_POLY1305_SHA256", "TLS_CHACHA20_POLY1305_SHA256"],
  ["TLS_AES_128_GCM_SHA256", "TLS_AES_128_GCM_SHA256"],
  ["TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "ECDHE-ECDSA-AES256-GCM-SHA384"],
  ["TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "ECDHE-RSA-AES256-GCM-SHA384"],
  ["TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256", "ECDHE-ECDSA-CHACHA20-POLY1305"],
  ["TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256", "ECDHE-RSA-CHACHA20-POLY1305"],
  ["TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "ECDHE-ECDSA-AES128-GCM-SHA256"],
  ["TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "ECDHE-RSA-AES128-GCM-SHA256"],
]);

/** A setting with a list of TLS cipher suites. */
export function cipherSuites(doc: string): Setting<readonly string[]> {
  const allowed = `some of ${[...suites.keys()].join(", ")}, or empty for all of them`;
  return list({
    default: [],
    defaultText: "(all of them)",
    allowed,
    doc,
    check(names) {
      const unknown = names.find((name) => !suites.has(name));
      if (unknown !== undefined) throw new InvalidValue(`has ${unknown}; must be ${allowed}`);
    },
  });
}

/** Formats suites as an OpenSSL cipher list. An empty list stands for all allowed suites. */
export function openSslCiphers(names: readonly string[]): string {
  return (names.length === 0 ? [...suites.keys()] : names).map((name) => suites.get(name) ?? name).join(":");
}
