import type { SchemaRegistryOptions } from "@ottla/client";

const CHECK_MS = 3000;
const TOO_MANY_REQUESTS = 429;

/** Finds out quickly whether there is a registry that accepts the login.
 * @throws SchemaRegistryError */
export async function checkRegistry(options: SchemaRegistryOptions, signal: AbortSignal): Promise<void> {
  const { SchemaRegistry, SchemaRegistryError } = await import("@ottla/schemas");
  const timeout = AbortSignal.timeout(CHECK_MS);
  const registry = new SchemaRegistry(options, { maxWaitMs: CHECK_MS / 2 });
  let subjects: unknown;
  try {
    subjects = await registry.call("GET", "/subjects?limit=1", undefined, { signal: AbortSignal.any([signal, timeout]) });
  } catch (error) {
    if (timeout.aborted) throw new SchemaRegistryError(`The schema registry has not responded within ${CHECK_MS} ms`, { retriable: true });
    // A registry that asks for a longer wait is there, and the check is not worth a late start.
    if (error instanceof SchemaRegistryError && error.status === TOO_MANY_REQUESTS) return;
    throw error;
  }
  if (!Array.isArray(subjects))
    throw new SchemaRegistryError(
      "The schema registry answers without a list of subjects. Check its URL: that of an Ottla node ends with /registry",
      { retriable: false },
    );
}
