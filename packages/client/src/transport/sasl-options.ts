import type { DialTls } from "@ottla/runtime";
import { OptionError } from "../errors.ts";
import { describeValue, enumOption } from "../options.ts";

const mechanisms = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"] as const;
export type SaslMechanism = (typeof mechanisms)[number];

/** The credentials of a client for Kafka's protocol. */
export interface Sasl {
  /** The mechanisms to try, in this order. The one that has worked moves to the front. */
  mechanisms: readonly SaslMechanism[];
  readonly secret:
    | { readonly user: string; readonly password: string }
    | { readonly token: () => Promise<string>; readonly extensions: Readonly<Record<string, string>> };
}

interface Given {
  readonly user?: unknown;
  readonly token?: unknown;
  readonly saslMechanism?: SaslMechanism | undefined;
  readonly saslExtensions?: unknown;
}

/** @throws OptionError */
export function checkSaslOptions({ user, token, saslMechanism, saslExtensions }: Given): void {
  if (saslMechanism !== undefined) {
    enumOption("saslMechanism", saslMechanism, saslMechanism, mechanisms);
    const [needed, value] = saslMechanism === "OAUTHBEARER" ? ["token", token] : ["user and password", user];
    if (value === undefined) throw new OptionError("saslMechanism", `Cannot use saslMechanism: "${saslMechanism}" without ${needed}`);
  }
  if (saslExtensions === undefined) return;
  if (token === undefined) throw new OptionError("saslExtensions", "Cannot use saslExtensions without token");
  if (typeof saslExtensions !== "object" || saslExtensions === null || Object.getPrototypeOf(saslExtensions) === Map.prototype)
    throw new OptionError("saslExtensions", 'Cannot use saslExtensions: it must be an object such as { logicalCluster: "lkc-123" }');
  // RFC 7628 §3.1
  for (const [name, value] of Object.entries(saslExtensions)) {
    if (!/^[A-Za-z]+$/.test(name) || name === "auth")
      throw new OptionError("saslExtensions", `Cannot use saslExtensions: the name ${describeValue(name)} must be letters, and not "auth"`);
    if (typeof value !== "string" || !/^[\x20-\x7e]+$/.test(value))
      throw new OptionError("saslExtensions", `Cannot use saslExtensions.${name}: it must be a string of printable ASCII characters`);
  }
}

/** PLAIN sends the password itself, so without TLS it is used only if the program asks for it. */
export function passwordMechanisms({ saslMechanism }: Given, tls: DialTls | null): SaslMechanism[] {
  if (saslMechanism !== undefined) return [saslMechanism];
  return tls === null ? ["SCRAM-SHA-512", "SCRAM-SHA-256"] : ["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"];
}
