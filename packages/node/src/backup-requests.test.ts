import { encodeBatchSync, kafka } from "@ottla/protocol";
import { expect, test } from "vitest";
import { machines, start, voterSettings } from "./cluster.test.kit.ts";
import { ask, KAFKA_PORT } from "./kafka.test.kit.ts";

const { createTopics, produce } = kafka.apis;
const PARTITIONS = 60;
const ROUNDS = 3;
const INTERVAL_MS = 5000;
const NODE_IDS = [1, 2, 3];

test("quiet partitions cost one upload for each broker and interval, and an idle cluster only one read", { tags: "slow" }, async () => {
  const hosts = machines();
  const [host] = hosts;
  const { clock } = host;
  const settings = (nodeId: number) => ({
    ...voterSettings(nodeId, 3),
    listeners: `PLAINTEXT://node-${nodeId}:${KAFKA_PORT}`,
    "remote.storage.url": "memory://backups",
    "remote.backup.interval.ms": INTERVAL_MS,
  });
  const nodes = await clock.run(Promise.all(hosts.map((each, at) => start(each, settings(at + 1)))));
  const assignments = Array.from({ length: PARTITIONS }, (_, at) => ({
    partitionIndex: at,
    brokerIds: NODE_IDS.map((nodeId) => ((at + nodeId - 1) % 3) + 1),
  }));
  const topics = [{ name: "quiet", numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
  await ask(host, 1, createTopics, 7, { topics, timeoutMs: 5000, validateOnly: false });
  await clock.advance(2.5 * INTERVAL_MS);
  const { requests } = host.objectStores.shared;
  Object.assign(requests, { put: 0, get: 0, list: 0, remove: 0 });

  for (let round = 0; round < ROUNDS; round++) {
    const startedMs = clock.monotonicMs();
    for (const nodeId of NODE_IDS) {
      const records = encodeBatchSync([{ key: null, value: Buffer.alloc(100), timestamp: clock.wallMs() }]);
      const led = assignments.filter(({ brokerIds }) => brokerIds[0] === nodeId);
      const topicData = [{ name: "quiet", partitionData: led.map(({ partitionIndex }) => ({ index: partitionIndex, records })) }];
      const { responses } = await ask(host, nodeId, produce, 9, { transactionalId: null, acks: -1, timeoutMs: 5000, topicData });
      expect(responses[0]?.partitionResponses.filter(({ errorCode }) => errorCode !== 0)).toEqual([]);
    }
    await clock.advance(startedMs + INTERVAL_MS - clock.monotonicMs());
  }
  await clock.advance(3 * INTERVAL_MS);
  // A pack from each broker and the point, before which the controller lists the claims and the later points. Each broker checks the claim once.
  // In each idle interval, the controller reads a byte of the newest point, to notice if the backup is gone.
  expect(requests).toEqual({ put: 4 * ROUNDS, list: 2 * ROUNDS + 3, get: 3, remove: 0 });
  await clock.run(Promise.all(nodes.map((node) => node.close())));
});
