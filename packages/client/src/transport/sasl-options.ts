import type { Address, DialTls } from "@ottla/runtime";
import { OptionError } from "../errors.ts";
import { describeValue, enumOption } from "../options.ts";

const mechanisms = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"] as const;
type SaslMechanism = (typeof mechanisms)[number];

/** A SASL mechanism that the program implements, such as `AWS_MSK_IAM`. */
export interface SaslProvider {
  readonly mechanism: string;
  /** Runs the exchange on one connection, and again before its session expires.
   * @param send resolves with the broker's message, and rejects if the broker refuses the credentials */
  authenticate(broker: Address, send: (message: Uint8Array) => Promise<Uint8Array>): Promise<void>;
}

export interface TokenWithExtensions {
  readonly value: string;
  /** Added to `saslExtensions`. */
  readonly extensions?: Readonly<Record<string, string>> | undefined;
}

/** The credentials of a client for Kafka's protocol. */
export interface Sasl {
  /** The mechanisms to try, in this order. The one that has worked moves to the front. */
  mechanisms: readonly string[];
  readonly secret:
    | { readonly provider: SaslProvider }
    | { readonly user: string; readonly password: () => Promise<string> }
    | { readonly token: () => Promise<TokenWithExtensions> };
}

interface Given {
  readonly user?: unknown;
  readonly password?: unknown;
  readonly token?: unknown;
  readonly saslMechanism?: SaslMechanism | undefined;
  readonly saslExtensions?: unknown;
  readonly saslProvider?: SaslProvider | undefined;
}

/** @throws OptionError */
export function checkSaslOptions({ user, password, token, saslMechanism, saslExtensions, saslProvider }: Given): void {
  if (saslProvider !== undefined) {
    if (typeof saslProvider?.mechanism !== "string" || typeof saslProvider.authenticate !== "function")
      throw new OptionError(
        "saslProvider",
        "Cannot use saslProvider: it must have the name of its mechanism, and the function authenticate",
      );
    if (user !== undefined || password !== undefined || token !== undefined)
      throw new OptionError("saslProvider", "Cannot use saslProvider together with user, password or token: give one of them");
  }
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
