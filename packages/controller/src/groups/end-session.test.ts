import { errorName, pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { Decisions } from "../commands/decisions.test.kit.ts";

const { ONGOING, ABORTED } = pb.TransactionState;

class Rig {
  readonly decisions = new Decisions();

  constructor() {
    this.decisions.broker(1, 1);
    this.decisions.create({ name: "t", partitions: 4 });
  }

  beat(memberId: string, o: Partial<pb.ConsumerHeartbeatCall> = {}): pb.ConsumerHeartbeatAnswer | string {
    const value: pb.ConsumerHeartbeatCall = {
      group: "g",
      memberId,
      memberEpoch: 0,
      instanceId: undefined,
      rack: "",
      rebalanceTimeoutMs: 60_000,
      waitMs: 0,
      subscription: { topics: ["t"], pattern: "", assignor: "" },
      held: { topics: [] },
      sameTopics: false,
      samePattern: false,
      sameAssignor: false,
      takesOver: false,
      disconnectTimeoutMs: 1_000,
      transactionalId: "",
      tasks: undefined,
      ...o,
    };
    const { errorCode, reply } = this.decisions.command(1, { case: "consumerHeartbeat", value });
    return reply.case === "consumerHeartbeat" ? reply.value : errorName(errorCode);
  }

  end(memberId: string, transactionalId = ""): boolean | undefined {
    const value = { group: "g", memberId, silentMs: 1_000, transactionalId };
    const { reply } = this.decisions.command(1, { case: "endSession", value });
    return reply.case === "endSession" ? reply.value.ended : undefined;
  }

  begin(transactionalId: string): void {
    const init = this.decisions.command(1, {
      case: "initProducer",
      value: { transactionalId, timeoutMs: 60_000, former: undefined },
    }).reply;
    if (init.case !== "initProducer") throw new Error("no producer");
    const producer = { ...init.value, transactionalId };
    const partitions = [{ topicId: this.decisions.topicId("t"), partitions: [0] }];
    this.decisions.command(1, { case: "joinTransaction", value: { producer, partitions, group: "", onlyCheck: false, expectedNumber: 0 } });
  }

  get members(): string[] {
    return [...(this.decisions.state.groups.get("g")?.members.keys() ?? [])];
  }
}

test("a member whose connection broke is removed, unless the controllers have heard from it since", () => {
  const rig = new Rig();
  rig.beat("a");
  rig.beat("b");
  rig.decisions.silentMs = 999;
  expect(rig.end("a")).toBe(false);
  expect(rig.members).toEqual(["a", "b"]);
  rig.decisions.silentMs = 1_000;
  expect(rig.end("a")).toBe(true);
  expect(rig.members).toEqual(["b"]);
  const [event] = [...(rig.decisions.state.groups.get("g")?.history.after(0) ?? [])].slice(-1);
  expect(event).toMatchObject({ memberId: "a", idleMs: 1_000, reason: "its connection broke, and it did not come back within 1 s" });
  expect(rig.end("a")).toBe(true);
});

test("ending a dead member's session aborts its open transaction, but not a transaction of the static member that replaced it", () => {
  const rig = new Rig();
  rig.beat("a", { instanceId: "one" });
  rig.begin("writer");
  rig.decisions.silentMs = 1_000;
  rig.beat("successor", { instanceId: "one", takesOver: true });
  expect(rig.end("a", "writer")).toBe(true);
  expect(rig.decisions.state.transactions.get("writer")?.state).toBe(ONGOING);
  expect(rig.end("successor", "writer")).toBe(true);
  expect([ONGOING, ABORTED]).not.toContain(rig.decisions.state.transactions.get("writer")?.state); // its partition is being told
});
