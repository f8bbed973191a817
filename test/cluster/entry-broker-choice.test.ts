import type { MemoryHost } from "@ottla/host";
import { errorName, kafka } from "@ottla/protocol";
import { TransactionsV1Connection } from "@ottla/testbed";
import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const slow = { tags: "slow" } as const;
const { apis } = kafka;
const IDS = [1, 2, 3];
const topic = "orders";

/** Three nodes, and twenty machines whose programs all have kafkajs's default client id. */
async function start(assignments: number[][]) {
  const nodes = new SimulatedNodes();
  const { clock } = nodes;
  await nodes.start(IDS);
  const admin = nodes.client(IDS.map((id) => `node-${id}:9093`)).admin();
  await clock.run(admin.createTopic({ name: topic, assignments }));
  await clock.advance(100);
  async function connect({ network }: MemoryHost, nodeId: number): Promise<TransactionsV1Connection> {
    const limits = { maxFrameBytes: 1 << 20, signal: new AbortController().signal };
    return new TransactionsV1Connection(await clock.run(network.dialFramed({ host: `node-${nodeId}`, port: 9092 }, limits)), "kafkajs");
  }
  return {
    nodes,
    connect,
    machines: Array.from({ length: 20 }, (_, index) => nodes.machine(`service-${index}`)),
    async entryBrokerOf(machine: MemoryHost, askedNodeId = 1): Promise<number> {
      const request = { topics: [{ name: topic }], allowAutoTopicCreation: true };
      const { topics } = await clock.run((await connect(machine, askedNodeId)).request(apis.metadata, 6, request));
      return topics[0]?.partitions[0]?.leaderId as number;
    },
    /** @returns the distinct errors of the partitions */
    async fetch(connection: TransactionsV1Connection): Promise<string> {
      const partitions = assignments.map((_, partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1024 }));
      const { responses } = await clock.run(
        connection.request(apis.fetch, 11, { maxWaitMs: 0, minBytes: 0, topics: [{ topic, partitions }] }),
      );
      return [...new Set(responses[0]?.partitions.map(({ errorCode }) => errorName(errorCode)))].join();
    },
    [Symbol.asyncDispose]: () => nodes[Symbol.asyncDispose](),
  };
}

const rotated = [
  [1, 2, 3],
  [2, 3, 1],
  [3, 1, 2],
];

test.for([
  { assignments: rotated, leaders: [1, 2, 3] },
  { assignments: rotated.slice(0, 2), leaders: [1, 2] },
])(
  "services with the same client id are spread over the brokers that lead partitions: $leaders",
  slow,
  async ({ assignments, leaders }) => {
    await using at = await start(assignments);
    const chosen = new Set<number>();
    for (const machine of at.machines) {
      const entry = await at.entryBrokerOf(machine);
      expect(await at.entryBrokerOf(machine, 3)).toBe(entry);
      chosen.add(entry);
    }
    expect(chosen).toEqual(new Set(leaders));
  },
);

test(
  "every broker serves a consumer for all partitions, because a proxy can make brokers choose different entry brokers",
  slow,
  async () => {
    await using at = await start(rotated);
    for (const nodeId of IDS) expect(await at.fetch(await at.connect(at.nodes.program, nodeId))).toBe("NONE");
  },
);

test("after its entry broker has stopped, one fetch of a consumer fails, so that it looks for its new coordinator", slow, async () => {
  await using at = await start(rotated);
  const stopped = await at.entryBrokerOf(at.nodes.program);
  await at.nodes.stop(stopped);
  const connection = await at.connect(at.nodes.program, await at.entryBrokerOf(at.nodes.program, (stopped % 3) + 1));
  expect([await at.fetch(connection), await at.fetch(connection)]).toEqual(["NOT_LEADER_OR_FOLLOWER", "NONE"]);
});

test.for([
  { partitions: "all partitions", assignments: [[1, 2]] },
  {
    partitions: "some partitions",
    assignments: [
      [1, 2],
      [2, 1],
    ],
  },
])(
  "at a broker that leads $partitions, one fetch fails when another broker stops, which may be the coordinator",
  slow,
  async ({ assignments }) => {
    await using at = await start(assignments);
    const connection = await at.connect(at.nodes.program, 1);
    expect(await at.fetch(connection)).toBe("NONE");
    await at.nodes.stop(3);
    expect([await at.fetch(connection), await at.fetch(connection)]).toEqual(["NOT_LEADER_OR_FOLLOWER", "NONE"]);
  },
);

test("a consumer that is busy when its broker begins to stop still gets the failed fetch, and no closed connection", slow, async () => {
  await using at = await start(rotated);
  const connection = await at.connect(at.nodes.program, 1);
  await at.fetch(connection);
  const stopped = at.nodes.running.get(1)?.close() as Promise<void>;
  await at.nodes.clock.advance(300);
  expect(await at.fetch(connection)).toBe("NOT_LEADER_OR_FOLLOWER");
  await at.nodes.clock.run(stopped);
});
