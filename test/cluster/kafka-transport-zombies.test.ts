// A process freezes in a transaction beyond its session, and its last request arrives when the partitions have a new owner.
import type { Ottla } from "@ottla/client";
import { kafka } from "@ottla/protocol";
import { describe, expect, test } from "vitest";
import { groupRig, type Options, PARTITIONS } from "./kafka-groups.test.kit.ts";

async function readResults(ottla: Ottla): Promise<string[]> {
  const values: string[] = [];
  await using consumer = ottla.consumer({ assign: ["results"], until: "end" });
  for await (const { value } of consumer) values.push(String(value));
  return values.sort();
}

describe.each<[string, Options]>([
  ["classic", { sessionTimeoutMs: 6_000 }],
  ["consumer", { groupProtocol: "consumer" }],
])("with the %s protocol, runExactlyOnce writes each result once", (_, options) => {
  test.each([
    ["offsets, which the group must refuse", kafka.apis.txnOffsetCommit.key],
    ["commit, for which the new owner must wait", kafka.apis.endTxn.key],
  ])("after a removed member's late %s", async (_, apiKey) => {
    await using rig = await groupRig();
    const { clock } = rig;
    await clock.run(rig.admin.createTopic({ name: "results", partitions: 1 }));
    const start = () => rig.start({ ...options, offsetReset: "earliest", copyTo: "results" });
    const zombie = start();
    await rig.settled([zombie]);
    zombie.freezesAt = apiKey;
    await rig.send();
    await clock.runUntil(() => !zombie.eventLoop.isOpen);

    const successor = start();
    // Only the partition of the open transaction may have to wait.
    await clock.runUntil(() => successor.processed.length >= PARTITIONS - 1);
    await clock.advance(2_000);
    zombie.lateRequest.open();
    await clock.advance(100);
    zombie.eventLoop.open();
    await clock.advance(10_000);

    expect(await clock.run(readResults(rig.ottla))).toEqual(rig.sent());
  });
});

test("runExactlyOnce writes each result once if a classic member rejoins in the same generation before its late offsets arrive", async () => {
  await using rig = await groupRig();
  const { clock } = rig;
  await clock.run(rig.admin.createTopic({ name: "results", partitions: 1 }));
  const start = () => rig.start({ sessionTimeoutMs: 6_000, assignor: "range", offsetReset: "earliest", copyTo: "results" });
  // A member rejoins without a rebalance if it does not lead the group, and its subscription names no partitions, as with range.
  const leader = start();
  await rig.settled([leader]);
  const member = start();
  await rig.settled([leader, member]);
  member.heartbeats.hold();
  await clock.advance(1_100);
  member.freezesAt = kafka.apis.txnOffsetCommit.key;
  await rig.send();
  await clock.runUntil(() => !member.eventLoop.isOpen);

  // A late heartbeat renews the session at the coordinator, while the member takes it for expired.
  await clock.advance(3_000);
  member.heartbeats.open();
  await clock.advance(4_000);
  member.eventLoop.open();
  await clock.advance(2_000);
  expect(member.events).toEqual(["got 2", "lost 2", "got 2"]);
  expect(leader.events).toEqual(["got 4", "gave 4", "got 2"]);
  member.lateRequest.open();
  await clock.advance(2_000);

  expect(await clock.run(readResults(rig.ottla))).toEqual(rig.sent());
});
