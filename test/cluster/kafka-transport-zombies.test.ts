// A process freezes in a transaction beyond its session, and its last request arrives when the partitions have a new owner.
import { kafka } from "@ottla/protocol";
import { describe, expect, test } from "vitest";
import { groupRig, type Options, PARTITIONS } from "./kafka-groups.test.kit.ts";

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

    const readResults = async (): Promise<string[]> => {
      const values: string[] = [];
      await using consumer = rig.ottla.consumer({ assign: ["results"], until: "end" });
      for await (const { value } of consumer) values.push(String(value));
      return values.sort();
    };
    expect(await clock.run(readResults())).toEqual(rig.sent());
  });
});
