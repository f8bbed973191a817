import { getEventListeners } from "node:events";
import { uuidFromBytes } from "@ottla/protocol";
import { expect, test } from "vitest";
import { ShareSessions } from "./share-sessions.ts";

const partition = { topicId: uuidFromBytes(new Uint8Array(16).fill(1)), partition: 0 };
const onLost = (): void => {};

test("a connection keeps nothing of the sessions that it has replaced or closed", () => {
  const sessions = new ShareSessions({ slots: 1, onLost });
  const { signal } = new AbortController();
  for (let count = 0; count < 5; count++) sessions.open("workers", "ann", signal, [partition]);
  expect(getEventListeners(signal, "abort")).toHaveLength(1);
  sessions.close("workers", "ann");
  expect(getEventListeners(signal, "abort")).toHaveLength(0);
});

test("a request that is handled after its connection has closed takes no slot", () => {
  const sessions = new ShareSessions({ slots: 1, onLost });
  sessions.open("workers", "ann", AbortSignal.abort(), [partition]);
  expect(sessions.open("workers", "bob", new AbortController().signal, [partition]).member).toBe("bob");
});

test("at the limit of partitions, a request may name those of its session again, and no further one", () => {
  const sessions = new ShareSessions({ slots: 1, partitionsMax: 1, onLost });
  const { signal } = new AbortController();
  sessions.open("workers", "ann", signal, [partition]);
  expect(sessions.advanceSession({ group: "workers", member: "ann", epoch: 1 }, signal, [partition]).size).toBe(1);
  expect(() => sessions.advanceSession({ group: "workers", member: "ann", epoch: 2 }, signal, [{ ...partition, partition: 1 }])).toThrow(
    "have 1 partitions already",
  );
});
