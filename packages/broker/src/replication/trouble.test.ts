import { DiskError } from "@ottla/host";
import { readBatchHeader, services, uuidFromBytes, uuidToBytes } from "@ottla/protocol";
import { describe, expect, test } from "vitest";
import { decodeFrame, encodeFrame, type ReplicationFrame } from "./frames.ts";
import { bytesOf, produce, ReplicationCluster, topicId } from "./replication.test.kit.ts";

const segment = `/data/log/${topicId}-0/${"0".repeat(20)}.log`;

async function withRecords(cluster: ReplicationCluster, count: number, index = 0): Promise<void> {
  const leader = cluster.partition(1, index);
  const sent = Array.from({ length: count }, (_, at) => produce(leader, `v${at}`, { valueBytes: 100 }));
  await cluster.until(() => sent.every(({ outcome }) => outcome === "acknowledged"));
}

function linesOf(cluster: ReplicationCluster, text: string): object[] {
  return cluster.logged.filter(({ message }) => message.includes(text));
}

describe("errors of one partition", () => {
  test("a corrupt batch stops only its partition, and is requested again", async () => {
    const cluster = await ReplicationCluster.start(2);
    await cluster.createTopic([{ replicas: [1] }, { replicas: [1] }], { "min.insync.replicas": "1" });
    for (const index of [0, 1]) await withRecords(cluster, 3, index);
    // The leader's memory is bad, its disk is not.
    const [cached] = cluster.partition(1).log.readCached({ from: 1, until: 2, maxBytes: 1 })?.parts ?? [];
    if (cached === undefined) throw new Error("not in memory");
    const flip = (): void => void (cached[90] = (cached[90] ?? 0) ^ 1);
    flip();
    for (const index of [0, 1]) cluster.change({ replicas: [1, 2], adding: [2] }, index);
    await cluster.until(() => cluster.record(1).isr.includes(2));
    await cluster.clock.advance(60_000);
    const sent = produce(cluster.partition(1, 1), "other");
    await cluster.until(() => sent.outcome === "acknowledged");
    expect(cluster.record(0).isr).toEqual([1]);
    expect(linesOf(cluster, "dialling it again")).toEqual([]);
    expect(linesOf(cluster, "Cannot apply a frame from the leader").length).toBeLessThan(15);
    expect(linesOf(cluster, "cannot follow broker")).toMatchObject([{ fields: { reason: expect.stringContaining("CRC") } }]);
    flip();
    await cluster.until(() => cluster.record(0).isr.includes(2));
    expect(await bytesOf(cluster, cluster.partition(2))).toBe(await bytesOf(cluster, cluster.partition(1)));
  });

  test("a follower that reports more than it was sent gets no more of that partition, and continues with the others", async () => {
    const cluster = await ReplicationCluster.start(2);
    // What broker 2 says is said by the test.
    cluster.deaf.add(2);
    await cluster.createTopic(
      [0, 1].map(() => ({ replicas: [1, 2], isr: [1] })),
      { "min.insync.replicas": "1" },
    );
    const { host, incarnation, brokerEpoch } = cluster.node(2);
    const session = await cluster.run(
      host.network.dial({ host: "n1", port: 9095 }, services.replication, {
        attributes: { "ottla-node-id": "2", "ottla-incarnation": uuidFromBytes(incarnation) },
        maxFrameBytes: 4 << 20,
        signal: new AbortController().signal,
      }),
    );
    const heard: ReplicationFrame[] = [];
    void (async () => {
      for await (const frame of session.frames) heard.push(decodeFrame(frame));
    })();
    const held = {
      endOffset: 0,
      durableOffset: 0,
      startOffset: 0,
      relaxed: false,
      damaged: false,
      refusesWrites: false,
      hasConsumers: false,
    };
    const id = (partition: number) => ({ topicId: uuidToBytes(topicId), partition, leaderEpoch: 0 });
    const wishes = [0, 1].map((partition) => ({
      ...id(partition),
      ...held,
      lastEpoch: -1,
      brokerEpoch,
      tombstonesRemovedTo: 0,
      servesConsumers: true,
      open: [],
      mayHaveGivenUp: false,
      committedOffset: 0,
      committedEpoch: 0,
      extendsLeader: false,
    }));
    void session.send(encodeFrame("attach", { partitions: wishes }));
    await cluster.until(() => heard.filter(({ kind }) => kind === "attached").length === 2);
    void session.send(encodeFrame("progress", { partitions: [{ ...id(0), ...held, endOffset: 5 }], framesTaken: 0 }));
    await cluster.until(() => heard.some(({ kind }) => kind === "refused"));
    for (const index of [0, 1]) produce(cluster.partition(1, index), "a");
    await cluster.until(() => heard.some(({ kind }) => kind === "data"));
    const fed = heard.flatMap((frame) => (frame.kind === "data" ? frame.header.parts.map(({ partition }) => partition) : []));
    expect(fed).toEqual([1]);
    expect(heard.find(({ kind }) => kind === "refused")).toMatchObject({ header: { partitions: [{ partition: 0 }] } });
  });
});

test(
  "a leader whose disk refuses writes hands the partition over, as long as enough other replicas are in sync",
  { tags: "slow" },
  async () => {
    const cluster = await ReplicationCluster.start(3);
    await cluster.createTopic([{ replicas: [1, 2, 3] }]);
    await withRecords(cluster, 3);
    cluster.node(1).host.disk.fault = (operation, path) =>
      operation === "write" && path === segment ? new DiskError(operation, path, "EIO") : undefined;
    produce(cluster.partition(1), "refused");
    await cluster.until(() => cluster.record().leader !== 1);
    expect(cluster.resigned).toMatchObject([
      { nodeId: 1, isr: [2, 3], reason: expect.stringContaining("the log of broker 1 accepts no writes") },
    ]);
    const sent = produce(cluster.partition(2), "through");
    await cluster.until(() => sent.outcome === "acknowledged");
  },
);

test("a log that cannot be opened once is opened a second later: its partition is led, and a reassignment to it ends", async () => {
  // The first operation is the log's own, the second reads the state of its producers.
  for (const [nodeId, failingOperation] of [
    [1, 0],
    [3, 0],
    [1, 1],
  ] as const) {
    const cluster = await ReplicationCluster.start(3);
    let operations = 0;
    cluster.node(nodeId).host.disk.fault = (operation, path) =>
      path.includes(topicId) && operations++ === failingOperation ? new DiskError(operation, path, "EMFILE") : undefined;
    await cluster.createTopic([{ replicas: [1, 2] }]);
    cluster.change({ replicas: [1, 2, 3], adding: [3] });
    await withRecords(cluster, 1);
    await cluster.until(() => cluster.record().isr.includes(3));
  }
});

test("a follower that finds damage leaves the in-sync set, fetches the records again, and comes back, in the same epoch", async () => {
  const cluster = await ReplicationCluster.start(3, { logCacheBytes: 0 });
  await cluster.createTopic([{ replicas: [1, 2, 3] }]);
  await withRecords(cluster, 6);
  const follower = cluster.partition(3);
  const seen: number[][] = [];
  cluster.node(3).host.disk.flipBit(segment, 400);
  await expect(cluster.run(follower.read(2, 6, 1000))).rejects.toThrow("damaged");
  await cluster.until(() => {
    seen.push([...cluster.record().isr]);
    if (cluster.record().isr.includes(3)) expect(follower.log.endOffset).toBe(6);
    return follower.log.damagedRanges.length === 0 && cluster.record().isr.includes(3);
  });
  expect(seen).toContainEqual([1, 2]);
  expect(cluster.record().leaderEpoch).toBe(0);
  expect(await bytesOf(cluster, follower)).toBe(await bytesOf(cluster, cluster.partition(1)));
});

test("an eligible replica with damage is no longer eligible, fetches the records again, and comes back in sync", async () => {
  const cluster = await ReplicationCluster.start(3, { logCacheBytes: 0 });
  await cluster.createTopic([{ replicas: [1, 3] }]);
  await withRecords(cluster, 6);
  cluster.unreachable = true;
  cluster.node(3).host.disk.flipBit(segment, 400);
  await expect(cluster.run(cluster.partition(3).read(2, 6, 1000))).rejects.toThrow("damaged");
  await cluster.clock.advance(100);
  cluster.change({ isr: [1], elr: [3] });
  cluster.unreachable = false;
  await cluster.until(() => cluster.record().isr.includes(3) && cluster.partition(3).log.damagedRanges.length === 0);
  expect(await bytesOf(cluster, cluster.partition(3))).toBe(await bytesOf(cluster, cluster.partition(1)));
});

test("P3: a replica does not truncate its log at a damage while its leader counts it as in sync, even if it does not know that itself", async () => {
  const cluster = await ReplicationCluster.start(3, { logCacheBytes: 0 });
  await cluster.createTopic([{ replicas: [1, 2, 3], isr: [1, 2] }]);
  await cluster.until(() => cluster.partition(3).role === "follower");
  cluster.deaf.add(3);
  await withRecords(cluster, 6);
  await cluster.until(() => cluster.record().isr.includes(3));
  const follower = cluster.partition(3);
  cluster.unreachable = true;
  cluster.node(3).host.disk.flipBit(segment, 400);
  await expect(cluster.run(follower.read(2, 6, 1000))).rejects.toThrow("damaged");
  await cluster.clock.advance(5000);
  expect([cluster.record().isr.includes(3), follower.log.endOffset]).toEqual([true, 6]);
  cluster.unreachable = false;
  const seen: number[][] = [];
  await cluster.until(() => {
    seen.push([...cluster.record().isr]);
    return follower.log.damagedRanges.length === 0 && cluster.record().isr.includes(3);
  });
  expect(seen).toContainEqual([1, 2]);
  expect(await bytesOf(cluster, follower)).toBe(await bytesOf(cluster, cluster.partition(1)));
});

describe("damage of the only copy", () => {
  /** Broker 1 alone has six records, one of them damaged: the third, if nothing else is said. */
  async function damaged(nodes: number, { from, at } = { from: 2, at: 400 }): Promise<ReplicationCluster> {
    const cluster = await ReplicationCluster.start(nodes, { logCacheBytes: 0 });
    await cluster.createTopic([{ replicas: [1] }], { "min.insync.replicas": "1" });
    await withRecords(cluster, 6);
    cluster.node(1).host.disk.flipBit(segment, at);
    await expect(cluster.run(cluster.partition(1).read(from, 6, 1000))).rejects.toThrow("damaged");
    return cluster;
  }

  const batchesBehind = async (cluster: ReplicationCluster, nodeId: number): Promise<number> => {
    const { parts } = await cluster.run(cluster.partition(nodeId).read(3, 6, 1 << 20));
    return readBatchHeader(parts[0] ?? new Uint8Array()).baseOffset;
  };

  test("a new replica marks those offsets as lost and gets the rest; the leader stays", async () => {
    const cluster = await damaged(3);
    cluster.change({ replicas: [1, 2, 3], adding: [2, 3] });
    await cluster.until(() => cluster.record().isr.length === 3);
    for (const nodeId of [1, 2, 3]) {
      await expect(cluster.run(cluster.partition(nodeId).read(2, 6, 1000))).rejects.toThrow("offsets 2 to 2");
      expect(await batchesBehind(cluster, nodeId)).toBe(3);
      expect(cluster.partition(nodeId).log.damagedRanges).toEqual([]);
    }
    await cluster.clock.advance(5000);
    expect([cluster.resigned, cluster.record().leader, linesOf(cluster, "no other replica has them").length]).toEqual([[], 1, 1]);
    cluster.crash(1);
    cluster.elect(2, [2, 3]);
    await cluster.until(() => cluster.partition(2).role === "leader");
    const sent = produce(cluster.partition(2), "later");
    await cluster.until(() => sent.outcome === "acknowledged");
    const { found } = await cluster.boot(3, cluster.crash(3).restart());
    expect(found).toEqual([]);
  });

  test("the leader does not read the damaged offsets again while its slow disk stores that they are lost", async () => {
    const cluster = await damaged(2);
    cluster.node(1).host.disk.latencyMs = 5;
    const { log } = cluster.partition(1);
    const read = log.read.bind(log);
    let damagedReads = 0;
    // Reads without a pause would keep the virtual time from advancing, so they are cut off.
    log.read = (request) => (request.from === 2 && ++damagedReads > 20 ? new Promise(() => {}) : read(request));
    cluster.change({ replicas: [1, 2], adding: [2] });
    await cluster.clock.advance(1000);
    expect(damagedReads).toBe(1);
    expect(linesOf(cluster, "no other replica has them")).toHaveLength(1);
    expect(cluster.record().isr).toEqual([1, 2]);
  });

  test("every new replica learns that the damaged offsets are lost", async () => {
    const cluster = await damaged(3);
    cluster.node(3).host.network.setFault({ delayMs: 20 });
    cluster.change({ replicas: [1, 2, 3], adding: [2, 3] });
    await cluster.until(() => cluster.record().isr.length === 3);
    for (const nodeId of [2, 3]) expect(cluster.partition(nodeId).log.unreadableRanges).toMatchObject([{ from: 2, until: 3 }]);
  });

  test("while a replica that may have the records is away no follower skips them, the reason is reported, and that replica leads when it is back", async () => {
    const cluster = await ReplicationCluster.start(3, { logCacheBytes: 0 });
    await cluster.createTopic([{ replicas: [1, 3] }], { "min.insync.replicas": "1" });
    await withRecords(cluster, 6);
    const host = cluster.crash(3);
    cluster.fence(3);
    cluster.change({ isr: [1] });
    cluster.node(1).host.disk.flipBit(segment, 400);
    await expect(cluster.run(cluster.partition(1).read(2, 6, 1000))).rejects.toThrow("damaged");
    cluster.change({ replicas: [1, 3, 2], adding: [2] });
    await cluster.clock.advance(60_000);
    expect([cluster.record().isr, cluster.partition(2).log.endOffset]).toEqual([[1], 2]);
    const reason = expect.stringContaining("another of its replicas may have them");
    expect(linesOf(cluster, "cannot follow broker")).toMatchObject([{ fields: { reason } }]);
    expect(cluster.partition(2).whyNotFollowing).toEqual(reason);
    await cluster.boot(3, host.restart());
    await cluster.until(() => cluster.record().isr.length === 3);
    expect(cluster.resigned).toMatchObject([{ nodeId: 1, isr: [3] }]);
    expect([1, 2, 3].map((nodeId) => cluster.partition(nodeId).whyNotFollowing)).toEqual([null, null, null]);
    const content = await bytesOf(cluster, cluster.partition(3));
    for (const nodeId of [1, 2]) expect(await bytesOf(cluster, cluster.partition(nodeId))).toBe(content);
  });

  test("a new replica marks the offsets as lost and gets the rest when the log begins with the damage", async () => {
    const cluster = await damaged(2, { from: 0, at: 80 });
    cluster.change({ replicas: [1, 2], adding: [2] });
    await cluster.until(() => cluster.record().isr.includes(2));
    expect(cluster.partition(2).log.unreadableRanges).toMatchObject([{ from: 0, until: 1 }]);
    expect([cluster.partition(2).log.startOffset, cluster.partition(2).log.endOffset]).toEqual([0, 6]);
  });

  test("P15: the producer of a lost batch gets an error, also when it sends the batch again, although the high watermark passes it", async () => {
    const cluster = await ReplicationCluster.start(2, { logCacheBytes: 0 });
    await cluster.createTopic([{ replicas: [1, 2] }]);
    await withRecords(cluster, 1);
    const leader = cluster.partition(1);
    const host = cluster.crash(2);
    const idempotent = { valueBytes: 100, producerId: 7, timeoutMs: 60_000 };
    const sent = [0, 1].map((sequence) => produce(leader, `w${sequence}`, { ...idempotent, sequence }));
    await cluster.until(() => leader.log.durableOffset === 3);
    cluster.change({ isr: [1], elr: [2] });
    cluster.node(1).host.disk.flipBit(segment, (await cluster.run(leader.read(0, 1, 1))).bytes + 150);
    // Nobody can take over before the follower is offered what comes next.
    cluster.unreachable = true;
    await cluster.boot(2, host.restart());
    await cluster.clock.advance(1000);
    cluster.unreachable = false;
    await cluster.until(() => leader.highWatermark === 3);
    expect(leader.log.unreadableRanges).toMatchObject([{ from: 1, until: 2 }]);
    expect(sent.map(({ outcome }) => outcome)).toEqual(["KAFKA_STORAGE_ERROR", "acknowledged"]);
    expect(() => produce(leader, "w0", { ...idempotent, sequence: 0 })).toThrow("it is lost");
  });

  test("a new replica also skips offsets that an operator has accepted as lost", async () => {
    const cluster = await damaged(2);
    await cluster.run(cluster.partition(1).log.acceptLoss());
    cluster.change({ replicas: [1, 2], adding: [2] });
    await cluster.until(() => cluster.record().isr.includes(2));
    expect(await bytesOf(cluster, cluster.partition(2))).toBe(await bytesOf(cluster, cluster.partition(1)));
  });
});

test("P15: a waiting producer gets NOT_ENOUGH_REPLICAS_AFTER_APPEND instead of a timeout when the ISR shrinks below the minimum", async () => {
  const cluster = await ReplicationCluster.start(2);
  await cluster.createTopic([{ replicas: [1, 2] }]);
  await withRecords(cluster, 1);
  cluster.crash(2);
  const waiting = produce(cluster.partition(1), "a", { timeoutMs: 3000 });
  const slow = produce(cluster.partition(1), "b", { timeoutMs: 500 });
  await cluster.until(() => slow.outcome !== undefined);
  cluster.change({ isr: [1], elr: [2] });
  await cluster.until(() => waiting.outcome !== undefined);
  expect([slow.outcome, waiting.outcome]).toEqual(["REQUEST_TIMED_OUT", "NOT_ENOUGH_REPLICAS_AFTER_APPEND"]);
});

test("a leader treats a disconnected follower that it proposed for the ISR as a possible new leader", async () => {
  const cluster = await ReplicationCluster.start(2);
  cluster.unreachable = true;
  await cluster.createTopic([{ replicas: [1, 2], isr: [1] }], { "min.insync.replicas": "1" });
  const { leader } = cluster.partition(1);
  await cluster.until(() => leader?.inSync.maximal.includes(2) === true);
  expect(leader?.inSync.hasDetachedCandidate).toBe(false);
  cluster.crash(2);
  await cluster.clock.advance(100);
  expect(leader?.inSync.hasDetachedCandidate).toBe(true);
});
