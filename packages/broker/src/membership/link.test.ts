import { createSessionPair, memoryHost, type Session, silentLogger } from "@ottla/host";
import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { Timeouts } from "../timeouts.ts";
import { AppliedIndex } from "./applied-index.ts";
import { ControllerLink } from "./link.ts";

/** Broker 1, and controllers that answer every message. Controller 1 runs in the broker's process, and knows no leader. */
function setUp(controllerIds: readonly number[]) {
  const { clock } = memoryHost();
  const timeouts = new Timeouts(clock);
  const dialled: number[] = [];
  const answer = async (session: Session, nodeId: number): Promise<void> => {
    const reply = pb.SessionReply.encode(pb.SessionReply.create({ leaderless: nodeId === 1 }));
    for await (const _ of session.frames) await session.send([reply]);
  };
  const candidates = controllerIds.map((nodeId) => ({
    name: `node ${nodeId}`,
    nodeId,
    dial(service: string) {
      const [dialling, accepting] = createSessionPair(service, {}, {}, { dialling: "broker", accepting: `node ${nodeId}` }, clock);
      dialled.push(nodeId);
      void answer(accepting, nodeId);
      return Promise.resolve(dialling);
    },
  }));
  const ignore = (): void => {};
  const link = new ControllerLink({
    nodeId: 1,
    clock,
    timeouts,
    logger: silentLogger,
    heartbeatIntervalMs: 500,
    sessionTimeoutMs: 2500,
    applied: new AppliedIndex(timeouts, ignore),
    candidates: () => candidates,
    attributes: () => ({}),
    addressOf: () => "",
    lowSpace: () => undefined,
    health: { takeReport: () => pb.HealthReport.create({}), setWantsProbes: () => {} },
    diskUse: () => undefined,
    registration: () => pb.RegisterCommand.create({}),
    onRegistered: ignore,
    onCommitted: ignore,
    onTransactionsEnded: ignore,
    onRefused: ignore,
    onFatal: ignore,
  });
  link.start();
  return { clock, link, dialled };
}

test("a broker whose own controller hears no leader asks another controller before its session times out", async () => {
  const { clock, link, dialled } = setUp([1, 2]);
  await clock.advance(2000);
  expect(dialled).toEqual([1, 2]);
  await clock.advance(10_000);
  expect(link.contact.lost).toBe(false);
  await clock.run(link.close());
});

test("a broker waits at its own controller if there is no other, and that does not count as contact", async () => {
  const { clock, link, dialled } = setUp([1]);
  await clock.advance(10_000);
  expect(dialled).toEqual([1]);
  expect(link.contact.lost).toBe(true);
  await clock.run(link.close());
});
