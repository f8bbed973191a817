import { memoryHost } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { Timeouts } from "../timeouts.ts";
import { CommandQueue } from "./commands.ts";

const listGroups: pb.Command["command"] = { case: "listGroups", value: { withEmptyId: false } };

function openCommands({ clock } = memoryHost(), isReceiving = () => false): CommandQueue {
  return new CommandQueue(clock, new Timeouts(clock), { onQueued() {}, failures: () => ["node 2: nothing listens there"], isReceiving });
}

test("a command outlasts its timeout while a large message arrives, and no longer", async () => {
  const host = memoryHost();
  const commands = openCommands(host, () => host.clock.monotonicMs() < arrivesAtMs);
  const arrivesAtMs = host.clock.monotonicMs() + 10_000;
  const asked = commands.ask(listGroups, 1_000);
  commands.takeQueued();
  await expect(host.clock.run(asked)).rejects.toThrow("the controller did not answer");
  expect(host.clock.monotonicMs()).toBeGreaterThanOrEqual(arrivesAtMs);
});

test("a command for which no controller was reachable in time fails with the reason", async () => {
  const host = memoryHost();
  const asked = openCommands(host).ask(listGroups, 1_000);
  await expect(host.clock.run(asked)).rejects.toThrow("no controller could be reached (node 2: nothing listens there)");
});

test("a command is not sent if its caller has disconnected before", async () => {
  const commands = openCommands();
  const caller = new AbortController();
  const asked = commands.ask(listGroups, 10_000, { signal: caller.signal });
  caller.abort(new Error("the client has gone"));
  await expect(asked).rejects.toThrow("the client has gone");
  expect(commands.takeQueued()).toEqual([]);
});

test("if the caller disconnects later, the sequence number is freed with the reply or the end of the session", async () => {
  const commands = openCommands();
  const caller = new AbortController();
  const asked = [1, 2].map(() => commands.ask(listGroups, 10_000, { signal: caller.signal }));
  expect(commands.takeQueued().map(({ sequence }) => sequence)).toEqual([1, 2]);
  caller.abort(new Error("the client has gone"));
  for (const each of asked) await expect(each).rejects.toThrow("the client has gone");
  expect(commands.lowestUnanswered).toBe(1);
  commands.handleReply({
    sequence: 1,
    errorCode: 0,
    errorMessage: "",
    index: 0,
    waiting: false,
    reply: { case: "listGroups", value: { groups: [] } },
  });
  expect(commands.lowestUnanswered).toBe(2);
  expect(commands.takeUnanswered()).toEqual([]);
  expect(commands.lowestUnanswered).toBe(3);
});

const waitingReply = (sequence: number): pb.CommandReply => ({
  sequence,
  errorCode: 0,
  errorMessage: "",
  index: 0,
  waiting: true,
  reply: { case: undefined },
});

test("a postponed command frees its sequence number, and is sent again when the controller asks for it or the session has ended", async () => {
  const commands = openCommands();
  void commands.ask(listGroups, 10_000);
  expect(commands.takeQueued()).toMatchObject([{ sequence: 1, mayWait: true }]);
  commands.handleReply(waitingReply(1));
  expect([commands.lowestUnanswered, commands.takeQueued()]).toEqual([2, []]);
  commands.requeuePostponed([1]);
  expect(commands.takeQueued()).toMatchObject([{ sequence: 2, mayWait: true }]);
  commands.handleReply(waitingReply(2));
  expect(commands.takeUnanswered()).toEqual([]);
  expect(commands.takeQueued()).toMatchObject([{ sequence: 3, mayWait: true }]);
});

test("shortly before its timeout, a postponed command is resent with mayWait false, so that the controller must decide it", async () => {
  const host = memoryHost();
  const commands = openCommands(host);
  void commands.ask(listGroups, 1_000);
  commands.takeQueued();
  commands.handleReply(waitingReply(1));
  await host.clock.advance(600);
  expect(commands.takeQueued()).toMatchObject([{ sequence: 2, mayWait: false }]);
});
