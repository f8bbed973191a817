import { memoryHost } from "@ottla/host";
import { errors, kafka } from "@ottla/protocol";
import { expect, test } from "vitest";
import { machines, start, voterSettings } from "./cluster.test.kit.ts";
import { ask, KAFKA_PORT } from "./kafka.test.kit.ts";

const { createTopics, metadata } = kafka.apis;

test.each([1, 2, 3])(
  "node %i, cut off from the other nodes, stops naming itself as leader in Metadata until it is reconnected",
  { tags: "slow" },
  async (cut) => {
    const hosts = machines();
    const { clock } = hosts[0];
    const client = memoryHost({ seed: 4, beside: hosts[0], hostName: "client" });
    const settings = (nodeId: number) => ({ ...voterSettings(nodeId, 3), listeners: `PLAINTEXT://node-${nodeId}:${KAFKA_PORT}` });
    const nodes = await clock.run(Promise.all(hosts.map((host, at) => start(host, settings(at + 1)))));
    const topic = { name: "t", numPartitions: 3, replicationFactor: 3, assignments: [], configs: [] };
    await ask(client, cut, createTopics, 7, { topics: [topic], timeoutMs: 5000, validateOnly: false });
    const told = async (nodeId: number) => {
      const { topics } = await ask(client, nodeId, metadata, 12, { topics: [{ name: "t" }] });
      return (topics[0]?.partitions ?? []).map(({ leaderId, errorCode }) => ({ leaderId, errorCode }));
    };
    const before = await told(cut);
    expect(before.map(({ leaderId }) => leaderId).toSorted()).toEqual([1, 2, 3]);
    const separate = (refused: boolean): void => {
      for (const [at, { network }] of hosts.entries()) {
        for (const other of [1, 2, 3]) {
          if (other === at + 1 || (other !== cut && at + 1 !== cut)) continue;
          network.setFault({ refused }, `node-${other}`);
          if (refused) network.reset(`node-${other}`);
        }
      }
    };
    separate(true);
    await clock.advance(10_000);
    const orphan = { leaderId: -1, errorCode: errors.LEADER_NOT_AVAILABLE.code };
    expect(await told(cut)).toEqual(before.map((each) => (each.leaderId === cut ? orphan : each)));
    expect((await told(1 + (cut % 3))).filter(({ leaderId }) => leaderId === cut || leaderId === -1)).toEqual([]);
    separate(false);
    await clock.advance(5_000);
    expect(await told(cut)).toEqual(await told(1 + (cut % 3)));
    await clock.run(Promise.all(nodes.map((node) => node.close())));
  },
);
