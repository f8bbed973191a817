import { getEventListeners } from "node:events";
import { expect, test } from "vitest";
import { startBroker } from "../broker.test.kit.ts";
import type { ShareGroups } from "./share-groups.ts";

test("a lasting connection keeps nothing of the members that have left or moved to another", async () => {
  const shareGroups = (await startBroker()).broker.inspect().shareGroups as ShareGroups;
  const [lasting, other] = [new AbortController().signal, new AbortController().signal];
  for (const member of ["leaves", "moves", "stays"]) shareGroups.noteFetch(lasting, "workers", member);
  shareGroups.leave("workers", "leaves");
  shareGroups.noteFetch(other, "workers", "moves");
  expect([lasting, other].map((connection) => getEventListeners(connection, "abort").length)).toEqual([1, 1]);
});
