// Carries contexts in record headers, in the format of the application's propagator.
import { asBuffer } from "@ottla/runtime";
import type { Header } from "@ottla/protocol";
import { toHeaders } from "../topic/headers.ts";
import type { OpenTelemetryApi } from "./api.ts";

const headerGetter = {
  keys: (headers: readonly Header[]): string[] => headers.map(({ key }) => key),
  get(headers: readonly Header[], name: string): string | undefined {
    const value = headers.findLast(({ key }) => key === name)?.value;
    return value ? asBuffer(value).toString() : undefined;
  },
};

/** The context in a record's headers. It inherits nothing from the active one, which belongs to whatever has started the consumer. */
export function contextOf({ propagation, ROOT_CONTEXT }: OpenTelemetryApi, headers: readonly Header[]): object {
  if (headers.length === 0) return ROOT_CONTEXT;
  try {
    return propagation.extract(ROOT_CONTEXT, headers, headerGetter);
  } catch {
    // Any producer can write a header at which a propagator throws, and no consumer would ever get past that record.
    return ROOT_CONTEXT;
  }
}

export function headersOf({ propagation }: OpenTelemetryApi, context: object): readonly Header[] {
  const carrier: Record<string, string> = {};
  propagation.inject(context, carrier);
  return toHeaders(carrier);
}
