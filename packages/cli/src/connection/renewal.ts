import type { SchemaRegistryOptions, SecurityOptions, TlsOptions } from "@ottla/client";
import { assert } from "@ottla/protocol";

type Credentials = Pick<SecurityOptions, "tls" | "password">;
type Renewing = Pick<SchemaRegistryOptions, "tls" | "password">;

/**
 * Returns the options `tls` and `password` as functions, so that a command that runs for months uses renewed files.
 * @param first what the files held when the command started
 * @param read reads the files again
 */
export function renewing(first: Credentials, read: () => Credentials): Renewing {
  let last = first;
  const current = (): Credentials => {
    try {
      const renewed = read();
      if (partsOf(renewed) === partsOf(first)) last = renewed;
    } catch {
      // A file is probably being written, so keep the previous credentials. If the file stays unusable, the user finds out when those
      // credentials expire and the broker rejects them.
    }
    return last;
  };
  const currentTls = (): TlsOptions => {
    const { tls } = current();
    assert(typeof tls === "object", "Renewed credentials have no certificates");
    return tls;
  };
  const currentPassword = (): string => {
    const { password } = current();
    assert(typeof password === "string", "Renewed credentials have no password");
    return password;
  };
  const { tls, password } = first;
  return {
    ...(typeof tls === "object" && { tls: currentTls }),
    ...(typeof password === "string" && { password: currentPassword }),
  };
}

/** Lists which credentials are present. A half-written properties file may parse without an error, but then some are missing. */
function partsOf({ tls, password }: Credentials): string {
  return [typeof password, typeof tls, ...(typeof tls === "object" ? Object.keys(tls) : [])].join();
}
