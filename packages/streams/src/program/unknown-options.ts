import { errorLogger, type Logger } from "@ottla/host";
import { editDistance } from "@ottla/protocol";

/**
 * Warns of unknown options, for example misspelt ones, which JavaScript would ignore. It does not throw, so that existing programs with
 * such an option still start.
 * @param what the function that gets the options, such as `run`
 */
export function warnOfUnknownOptions(what: string, options: object, known: readonly string[], logger: Logger): void {
  const unknown = Object.keys(options).filter((name) => !known.includes(name));
  if (unknown.length === 0) return;
  const text = `${what} has no option ${unknown.map((name) => withNearest(name, known)).join(", and no option ")}; it has no effect`;
  // The default logger shows only errors.
  if (logger === errorLogger) logger.error({}, text);
  else logger.warn({ options: unknown }, text);
}

/** The name of an unknown option, followed by the most similar known one or, if none is similar, by all of them. */
export function withNearest(name: string, known: readonly string[]): string {
  const distance = (other: string): number => editDistance(name.slice(0, 100).toLowerCase(), other.toLowerCase());
  const [nearest = ""] = known.toSorted((one, other) => distance(one) - distance(other));
  return distance(nearest) <= Math.max(2, nearest.length * 0.4)
    ? `${name} (did you mean ${nearest}?)`
    : `${name} (valid options: ${known.join(", ")})`;
}
