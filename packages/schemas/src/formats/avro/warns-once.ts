import { errorLogger } from "@ottla/runtime";

const MAX_WARNINGS = 20;

/** A codec or schema belongs to no client, and so has no logger. Its warnings are those of the process. */
export function warnsOnce(): (about: unknown, message: () => string) => void {
  const warned = new Set<unknown>();
  return (about, message) => {
    if (warned.has(about) || warned.size >= MAX_WARNINGS) return;
    warned.add(about);
    errorLogger.error({}, message());
  };
}
