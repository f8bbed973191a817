import { type pb, type Uuid, uuidToBytes } from "@ottla/protocol";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Holdings } from "./holdings.ts";

const TOPIC = "00000000000000000000000000000001" as Uuid;
const PARTITIONS = [0, 1, 2, 3];
const ids = ["a", "b", "c"];

/** The next state of the group: who should hold each partition, who holds it, and whether somebody asks then. */
const step = fc.record({
  targets: fc.tuple(...PARTITIONS.map(() => fc.constantFrom("", ...ids))),
  holders: fc.tuple(...PARTITIONS.map(() => fc.constantFrom("", ...ids))),
  isAsked: fc.boolean(),
});

test("after any member changes, a group's index has the right owner counts and the members whose target partitions are free", async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 1, maxLength: 12 }), (steps) => {
      const members = new Map<string, pb.GroupMemberRecord>();
      const holdings = new Holdings(members);
      for (const { targets, holders, isAsked } of steps) {
        for (const id of ids) {
          const before = members.get(id) ?? null;
          const after = member(id, ofMember(targets, id), ofMember(holders, id));
          members.set(id, after);
          holdings.applyChange(before, after);
        }
        expect(holdings.isReconciled).toBe(targets.every((target, partition) => target === holders[partition]));
        if (!isAsked) continue;
        expect(PARTITIONS.map((partition) => holdings.holderCount(TOPIC, partition))).toEqual(holders.map((id) => (id === "" ? 0 : 1)));
        const free = PARTITIONS.filter((partition) => targets[partition] !== "" && holders[partition] === "");
        expect(holdings.membersWithFreePartitions()).toEqual(new Set(free.map((partition) => targets[partition])));
      }
    }),
  );
});

function ofMember(owners: readonly string[], id: string): number[] {
  return PARTITIONS.filter((partition) => owners[partition] === id);
}

function member(memberId: string, target: readonly number[], assigned: readonly number[]): pb.GroupMemberRecord {
  const topics = (partitions: readonly number[]): pb.TopicPartitions[] =>
    partitions.length === 0 ? [] : [{ topicId: uuidToBytes(TOPIC), partitions: [...partitions] }];
  return {
    group: "g",
    memberId,
    instanceId: undefined,
    protocols: [],
    assignment: new Uint8Array(0),
    clientId: "",
    clientHost: "",
    sessionTimeoutMs: 45_000,
    rebalanceTimeoutMs: 60_000,
    generation: 1,
    consumer: {
      rack: "",
      subscription: undefined,
      previousEpoch: 0,
      away: false,
      tasks: undefined,
      reader: undefined,
      target: topics(target),
      assigned: topics(assigned),
      revoking: [],
    },
  };
}
