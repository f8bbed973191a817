import type { Admin, ClusterEvent } from "@ottla/client";
import { TestNode } from "@ottla/testbed";
import { expect, test, vi } from "vitest";
import { command } from "./command.test.kit.ts";

test("a balance that has left out moves says so when it finishes", async () => {
  await using node = await TestNode.start();
  const admin = Object.getPrototypeOf(node.ottla.admin()) as Admin;
  const text = "The balance has finished after 0 moves. Brokers [3] have less than their share for lack of space";
  const event: ClusterEvent = { number: 1, timeMs: 0, kind: "balance", nodeId: null, topic: null, partition: null, text };
  const progress = { phase: "finished", automatic: false, rate: 1, movesDone: 0, movesLeft: 0, waiting: null, moving: [] } as const;
  using _start = vi.spyOn(admin, "startBalance").mockResolvedValue();
  using _progress = vi.spyOn(admin, "describeBalance").mockResolvedValue(progress);
  using _events = vi.spyOn(admin, "describeEvents").mockResolvedValue([event, { ...event, number: 2, kind: "isr", text: "later" }]);
  const balance = command(node, "cluster", "balance", "--wait");
  expect([await balance.code, balance.printed.output]).toEqual([0, `${text}\n`]);
});
