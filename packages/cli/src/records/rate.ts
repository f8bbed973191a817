import { inUnit } from "@ottla/protocol";
import { UsageError } from "../exit-codes.ts";

/** Parses a rate in bytes per second, such as `20MiB`, `500kB` or `1000000`.
 * @throws UsageError naming the option and the accepted forms */
export function bytesPerSecond(option: string, text: string): number {
  const bytes = Math.round(Number(inUnit("bytes a second", text)));
  if (!Number.isSafeInteger(bytes) || bytes < 1)
    throw new UsageError(`${option} is "${text}"; expected at least 1 byte per second, such as 20MiB or 500kB`);
  return bytes;
}

/** Parses the --rate of a command that copies replicas into the `rate` option of the admin calls. Without the flag, there is no limit.
 * @throws UsageError */
export function replicationRate(text: string | undefined): { rate?: number } {
  return text === undefined ? {} : { rate: bytesPerSecond("--rate", text) };
}
