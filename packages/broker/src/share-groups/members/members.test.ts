import { getEventListeners } from "node:events";
import { expect, test } from "vitest";
import { startBroker } from "../../broker.test.kit.ts";
import type { ShareGroups } from "../share-groups.ts";

test("a long-lived connection keeps no listener for a member that has left or moved to another connection", async () => {
  const shareGroups = (await startBroker()).broker.inspect().shareGroups as ShareGroups;
  const [lasting, other] = [new AbortController().signal, new AbortController().signal];
  for (const member of ["leaves", "moves", "stays"]) shareGroups.noteFetch(lasting, "workers", member);
  shareGroups.leave("workers", "leaves");
  shareGroups.noteFetch(other, "workers", "moves");
  expect([lasting, other].map((connection) => getEventListeners(connection, "abort").length)).toEqual([1, 1]);
});
