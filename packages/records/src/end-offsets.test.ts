import type { Ottla } from "@ottla/client";
import { ProtocolError } from "@ottla/protocol";
import { expect, test } from "vitest";
import { findEndOffsets } from "./end-offsets.ts";

test("when a new leader does not know its end offset yet, the error is retriable and suggests following the topic", async () => {
  const listOffsets = (): Promise<never> => Promise.reject(new ProtocolError("OFFSET_NOT_AVAILABLE", "The leader is new"));
  const ottla = { admin: () => ({ listOffsets }), context: { cluster: { host: {} } } } as unknown as Ottla;
  const options = { signal: new AbortController().signal, isolation: "read_committed" } as const;
  const error: unknown = await findEndOffsets(ottla, [{ topic: "orders", partition: 0 }], { kind: "end" }, options).catch(
    (thrown: unknown) => thrown,
  );
  expect(error).toBeInstanceOf(ProtocolError);
  expect(error).toMatchObject({ error: "OFFSET_NOT_AVAILABLE", retriable: true, message: expect.stringContaining("following the topic") });
});
