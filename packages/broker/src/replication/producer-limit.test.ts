import { SeededRandom } from "@ottla/host";
import { encodeBatchSync, ProtocolError } from "@ottla/protocol";
import { expect, test } from "vitest";
import { RETRY_WINDOW_MS } from "../partition/producers/dropped-producers.ts";
import { ReplicationCluster } from "./replication.test.kit.ts";

/** Sends a batch, by default the producer's first, with a timestamp of long ago, and returns its offset. */
function send(cluster: ReplicationCluster, nodeId: number, index: number, producerId: number, baseSequence = 0): number {
  const batch = encodeBatchSync([{ key: null, value: null, timestamp: 1 }], { producerId, producerEpoch: 0, baseSequence });
  return cluster.partition(nodeId, index).produce(batch, { acks: -1, timeoutMs: 30_000, nowMs: cluster.clock.wallMs() }).baseOffset;
}

test("P17: a follower that had to drop recent producers rejects their retries when it leads", { tags: "slow" }, async () => {
  const cluster = await ReplicationCluster.start(3, { producerStateMaxCount: 20 });
  await cluster.createTopic([{ replicas: [1, 3] }, { replicas: [2, 3] }, { replicas: [3] }]);
  for (let id = 1; id <= 10; id++) send(cluster, 3, 2, id);
  for (const index of [0, 1]) for (let id = 1; id <= 20; id++) send(cluster, index + 1, index, id);
  await cluster.until(() => [0, 1].every((index) => cluster.partition(3, index).highWatermark === 20));
  const kept = [0, 1, 2].map((index) => [...cluster.partition(3, index).producers.entries()].length);
  expect(kept).toEqual([7, 7, 10]);
  // The node has room again, so that only the dropped states are a reason to reject.
  cluster.change({ replicas: [2], isr: [2] }, 1);
  cluster.elect(3, [3]);
  await cluster.clock.advance(1000);
  expect(() => send(cluster, 3, 0, 13)).toThrow("might not recognize a duplicate");
  expect([send(cluster, 3, 0, 14), send(cluster, 3, 0, 21)]).toEqual([13, 20]);
});

test(
  "P17: a follower that dropped a producer between two of its batches does not report the first as missing",
  { tags: "slow" },
  async () => {
    const cluster = await ReplicationCluster.start(3, { producerStateMaxCount: 20 });
    await cluster.createTopic([{ replicas: [1, 3] }, { replicas: [2, 3] }]);
    for (const index of [0, 1]) for (let id = 1; id <= 20; id++) send(cluster, index + 1, index, id);
    await cluster.until(() => [0, 1].every((index) => cluster.partition(3, index).highWatermark === 20));
    send(cluster, 1, 0, 1, 1);
    await cluster.until(() => cluster.partition(3, 0).highWatermark === 21);
    cluster.elect(3, [3]);
    await cluster.clock.advance(1000);
    // After OUT_OF_ORDER_SEQUENCE_NUMBER, clients send the records again with a new producer id or epoch.
    expect(() => send(cluster, 3, 0, 1, 0)).toThrow("might not recognize a duplicate");
    expect([send(cluster, 3, 0, 1, 1), send(cluster, 3, 0, 1, 2)]).toEqual([20, 21]);
  },
);

test("the old producers that a follower finds as it catches up leave room for new ones", { tags: "slow" }, async () => {
  const cluster = await ReplicationCluster.start(2, { producerStateMaxCount: 20 });
  await cluster.createTopic([{ replicas: [1] }, { replicas: [2] }]);
  for (let id = 1; id <= 40; id++) {
    send(cluster, 1, 0, id);
    if (id % 10 === 0) await cluster.clock.advance(RETRY_WINDOW_MS);
  }
  cluster.change({ replicas: [1, 2] });
  await cluster.until(() => cluster.record().isr.length === 2);
  expect(send(cluster, 2, 1, 41)).toBe(0);
});

test.for([1, 2, 3, 4, 5, 6])(
  "P17: no retry is stored twice while brokers with too many producers restart and change leaders (seed %i)",
  { tags: "slow" },
  async (seed) => {
    const random = new SeededRandom(seed);
    const cluster = await ReplicationCluster.start(3, { producerStateMaxCount: 12 });
    // Node 3 replicates more than either of the others accepts.
    const replicas = [
      [1, 3],
      [2, 3],
    ];
    await cluster.createTopic(replicas.map((ids) => ({ replicas: ids })));
    const isSettled = (): boolean =>
      replicas.every((ids, index) => {
        const { leader, isr } = cluster.record(index);
        const end = cluster.partition(leader, index).leader?.replica.log.endOffset;
        return isr.length === 2 && ids.every((id) => cluster.partition(id, index).highWatermark === end);
      });
    const trySend = (index: number, producerId: number): number | null => {
      try {
        return send(cluster, cluster.record(index).leader, index, producerId);
      } catch (error) {
        if (error instanceof ProtocolError && error.error === "NOT_ENOUGH_REPLICAS") return null;
        throw error;
      }
    };
    const stored: { index: number; producerId: number; offset: number; atMs: number }[] = [];
    for (let step = 1; step <= 60; step++) {
      const index = random.below(2);
      const action = random.below(10);
      if (action < 4) {
        for (let producerId = 10 * step; producerId < 10 * step + 1 + (step % 9); producerId++) {
          const offset = trySend(index, producerId);
          if (offset !== null) stored.push({ index, producerId, offset, atMs: cluster.clock.wallMs() });
        }
      } else if (action < 7) {
        const { leader, isr } = cluster.record(index);
        cluster.elect(isr.find((id) => id !== leader) ?? leader, isr, index);
      } else if (action < 9) await restart(cluster, 3, replicas, { withSnapshots: action === 7 });
      else await cluster.clock.advance(RETRY_WINDOW_MS * 0.6);
      await cluster.until(isSettled);
      const retried = stored.filter(({ atMs }) => cluster.clock.wallMs() - atMs < RETRY_WINDOW_MS);
      for (const each of retried) expect([each.offset, null]).toContain(trySend(each.index, each.producerId));
    }
    expect(stored.length).toBeGreaterThan(24);
  },
);

/** Restarts a node that has the last replica of each partition. The first replicas lead meanwhile. */
async function restart(cluster: ReplicationCluster, nodeId: number, replicas: number[][], { withSnapshots }: { withSnapshots: boolean }) {
  for (const index of withSnapshots ? replicas.keys() : []) {
    // A leader is the only role that exposes its replica.
    cluster.elect(nodeId, cluster.record(index).isr, index);
    await cluster.until(() => cluster.partition(nodeId, index).leader !== null);
    await cluster.clock.run(cluster.partition(nodeId, index).requireLeader().replica.producers.save());
  }
  const host = cluster.crash(nodeId, "all");
  for (const [index, [first = -1]] of replicas.entries()) cluster.elect(first, [first], index);
  await cluster.boot(nodeId, host.restart());
}
