import { memoryHost } from "@ottla/host";
import { type ErrorName, errorName, kafka } from "@ottla/protocol";
import { expect, test } from "vitest";
import { machines, start, voterSettings } from "./cluster.test.kit.ts";
import { ask, KAFKA_PORT } from "./kafka.test.kit.ts";

const { createTopics, heartbeat, joinGroup, offsetCommit, syncGroup } = kafka.apis;
const group = { groupId: "billing", generationId: 1 };
/** After these a client looks for the coordinator and asks again. */
const passing: readonly ErrorName[] = ["NOT_COORDINATOR", "COORDINATOR_NOT_AVAILABLE"];

// One of the three leads the controllers, and one is the coordinator of the group.
test.each([1, 2, 3])(
  "when node %i is lost, members of a group go on without a rebalance, until they fall silent themselves",
  { tags: "slow" },
  async (lost) => {
    const hosts = machines();
    const { clock } = hosts[0];
    const client = memoryHost({ seed: 4, beside: hosts[0], hostName: "client" });
    const settings = (nodeId: number) => ({ ...voterSettings(nodeId, 3), listeners: `PLAINTEXT://node-${nodeId}:${KAFKA_PORT}` });
    const nodes = await clock.run(Promise.all(hosts.map((host, at) => start(host, settings(at + 1)))));
    const topic = { name: "orders", numPartitions: 1, replicationFactor: 3, assignments: [], configs: [] };
    await ask(client, lost, createTopics, 7, { topics: [topic], timeoutMs: 5000, validateOnly: false });

    const joining = { ...group, sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 10_000, protocolType: "consumer" };
    const protocols = [{ name: "range", metadata: Buffer.from("orders") }];
    const { memberId } = await ask(client, lost, joinGroup, 3, { ...joining, memberId: "", protocols });
    const assignments = [{ memberId, assignment: Buffer.from("0") }];
    expect(await ask(client, lost, syncGroup, 2, { ...group, memberId, assignments })).toMatchObject({ errorCode: 0 });

    for (const [at, { network }] of hosts.entries())
      for (const other of [1, 2, 3]) {
        if (other === at + 1 || (other !== lost && at + 1 !== lost)) continue;
        network.setFault({ refused: true }, `node-${other}`);
        network.reset(`node-${other}`);
      }
    const another = 1 + (lost % 3);
    const beat = async (): Promise<ErrorName> => errorName((await ask(client, another, heartbeat, 3, { ...group, memberId })).errorCode);
    const heard: ErrorName[] = [];
    for (let second = 0; second < 20; second++) {
      heard.push(await beat());
      await clock.advance(1000);
    }
    expect(heard.filter((error) => error !== "NONE" && !passing.includes(error))).toEqual([]);
    expect(heard.at(-1)).toBe("NONE");
    const offsets = [{ name: "orders", partitions: [{ partitionIndex: 0, committedOffset: 0, committedMetadata: null }] }];
    const commit = { groupId: "billing", generationIdOrMemberEpoch: 1, memberId, topics: offsets };
    expect(await ask(client, another, offsetCommit, 8, commit)).toMatchObject({ topics: [{ partitions: [{ errorCode: 0 }] }] });

    await clock.advance(12_000);
    expect(await beat()).toBe("UNKNOWN_MEMBER_ID");
    await clock.run(Promise.all(nodes.map((node) => node.close())));
  },
);
