import * as api from "@opentelemetry/api";
import { expect, onTestFinished, test } from "vitest";
import { toHeaders } from "../topic/headers.ts";
import { contextOf } from "./propagation.ts";

test("a record with a header at which the propagator throws has no context", () => {
  const key = api.createContextKey("trace");
  api.propagation.setGlobalPropagator({
    extract: (context, carrier, getter) => context.setValue(key, decodeURIComponent(String(getter.get(carrier, "trace")))),
    inject() {},
    fields: () => ["trace"],
  });
  onTestFinished(() => api.propagation.disable());
  expect(contextOf(api, toHeaders({ trace: "a%20b" }))).not.toBe(api.ROOT_CONTEXT);
  expect(contextOf(api, toHeaders({ trace: "%" }))).toBe(api.ROOT_CONTEXT);
});
