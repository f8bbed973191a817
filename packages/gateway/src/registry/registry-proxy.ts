import type { SchemaRegistryOptions } from "@ottla/client";
import type { RegistryRequest } from "@ottla/schemas";
import type { Caller } from "../callers.ts";
import { READ_ONLY_CONSOLE } from "../admin/read-only.ts";

type RegistryResponse = Awaited<ReturnType<Caller["registry"]>>;

const METHODS: readonly RegistryRequest["method"][] = ["GET", "POST", "PUT", "DELETE"];

/** Passes requests to the registry of `ottla console`, with its credentials. No header of the browser or the registry gets through. */
export async function registryProxy(
  options: SchemaRegistryOptions | null,
  { isReadOnly }: { isReadOnly: boolean },
): Promise<Caller["registry"]> {
  if (options === null) return async () => failure(400, "There is no schema registry: start ottla console with --registry URL");
  const transport = (await import("@ottla/schemas/internal")).httpTransport(options);
  return async (wanted, path, body, signal) => {
    const method = METHODS.find((each) => each === wanted);
    if (method === undefined) return failure(405, `The schema registry accepts only ${METHODS.join(", ")}`);
    // Some POSTs only read, but a proxy in front of the registry may decode their paths into those that write.
    if (isReadOnly && method !== "GET") return failure(403, `Changing the registry is rejected: ${READ_ONLY_CONSOLE}`);
    const { status, body: text } = await transport({ method, path, body: body === undefined ? undefined : JSON.stringify(body) }, signal);
    // Status 401 would make the browser ask for a password, which is not passed on.
    if (status === 401) return failure(403, "The schema registry rejects the login: check --registry-user or --registry-token-file");
    try {
      return { status, body: JSON.parse(text) as unknown };
    } catch {
      return status < 300
        ? { status, body: text, isText: true }
        : failure(502, `The schema registry responds with status ${status}, and not in JSON`);
    }
  };
}

function failure(status: number, message: string): RegistryResponse {
  return { status, body: { error_code: status === 403 ? 40301 : status, message } };
}
