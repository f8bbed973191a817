import { setImmediate } from "node:timers/promises";
import type { Ottla } from "@ottla/client";
import { traitsOf } from "@ottla/client/internal";
import { expect, test } from "vitest";
import { NoteLog } from "./note-log.ts";

test("a program that closes does not wait for notes that no broker accepts", async () => {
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
  const log = new NoteLog({
    ottla,
    id: "p",
    name: "one",
    layout: { traits: traitsOf("grpc") },
    memberId: () => "",
    onProgress() {},
    onFailed() {},
  });
  log.publish(new Map([["orders/0", { timeMs: 1, ends: null }]]));
  const closed = log[Symbol.asyncDispose]();
  await setImmediate();
  expect(isClosed).toBe(true);
  await closed;
});
