import { json, type Ottla, ProtocolError } from "@ottla/client";
import { memoryHost, silentLogger } from "@ottla/host";
import { expect, test } from "vitest";
import { planOf } from "../program/plan.ts";
import { stream } from "../dsl/stream.ts";
import { checkSameId } from "./same-id.ts";

test("stale process announcements are kept if the group cannot be described, and failing to delete them does not stop the start", async () => {
  const { clock } = memoryHost();
  const program = { reads: ["numbers"], writes: ["doubled"], remembers: [] };
  const removed: unknown[] = [];
  let members: (() => Promise<never[]>) | null = null;
  const timedOut = (): Promise<never> => Promise.reject(new ProtocolError("REQUEST_TIMED_OUT", "No broker answers"));
  const ottla = {
    admin: () => ({ createTopics: () => Promise.resolve(), describeGroups: () => members?.() ?? timedOut() }),
    producer: () => ({
      send: () => Promise.resolve({ offset: 1 }),
      sendAll(_: string, records: readonly { readonly key: string }[]) {
        removed.push(...records.map(({ key }) => key));
        return timedOut();
      },
      [Symbol.asyncDispose]: () => Promise.resolve(),
    }),
    consumer: () => ({
      async *[Symbol.asyncIterator]() {
        yield { key: "@process/old", value: program, offset: 0, timestamp: clock.wallMs() - 2 * 86_400_000 };
      },
      [Symbol.asyncDispose]: () => Promise.resolve(),
    }),
    neverAutoCreate: () => {},
  } as unknown as Ottla;
  const plan = planOf(stream("numbers", json<number>()).to("doubled"));
  const check = (): Promise<unknown> =>
    checkSameId({ ottla, clock, logger: silentLogger, plan, id: "p", name: "new", sessionTimeoutMs: null, signal: undefined });
  await check();
  expect(removed).toEqual([]);
  members = () => Promise.resolve([]);
  await check();
  expect(removed).toEqual(["@process/old"]);
});
