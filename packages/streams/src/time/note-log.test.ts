import { setImmediate } from "node:timers/promises";
import type { Ottla } from "@ottla/client";
import { expect, test, vi } from "vitest";
import { NoteLog } from "./note-log.ts";

const logOf = (ottla: Ottla) => new NoteLog({ ottla, id: "p", onProgress() {}, onFailed() {} });

test("watermarks and source times are both stored as `time`", () => {
  const sendAll = vi.fn<(topic: unknown, records: unknown) => Promise<void>>(() => Promise.resolve());
  const log = logOf({ producer: () => ({ sendAll }), consumer: () => ({}) } as unknown as Ottla);
  const note = { watermarkMs: 1, ends: null, source: { sourceMs: 2, ends: { "in-0": 7 } }, topics: { a: { watermarkMs: 3, ends: null } } };
  log.publish(new Map([["in/0", note]]));
  expect(JSON.stringify(sendAll.mock.lastCall?.[1])).toBe(
    '[{"key":"in/0","value":{"time":1,"ends":null,"source":{"time":2,"ends":{"in-0":7}},"topics":{"a":{"time":3,"ends":null}}}}]',
  );
});

test("closing a program does not wait for progress records that no broker accepts", async () => {
  let isClosed = false;
  let refuse = (_: Error): void => {};
  const producer = {
    sendAll: () => new Promise((_, reject) => (refuse = reject)),
    close(): Promise<void> {
      isClosed = true;
      refuse(new Error("the producer was closed"));
      return Promise.resolve();
    },
  };
  const ottla = { producer: () => producer, consumer: () => ({ close: () => Promise.resolve() }) } as unknown as Ottla;
  const log = logOf(ottla);
  log.publish(new Map([["orders/0", { watermarkMs: 1, ends: null }]]));
  const closed = log[Symbol.asyncDispose]();
  await setImmediate();
  expect(isClosed).toBe(true);
  await closed;
});
