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
  return headers.length === 0 ? ROOT_CONTEXT : propagation.extract(ROOT_CONTEXT, headers, headerGetter);
}

export function headersOf({ propagation }: OpenTelemetryApi, context: object): readonly Header[] {
  const carrier: Record<string, string> = {};
  propagation.inject(context, carrier);
  return toHeaders(carrier);
}
