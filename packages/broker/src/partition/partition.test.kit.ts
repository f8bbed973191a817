import { Limiter, memoryHost, type MemoryHost, silentLogger } from "@ottla/host";
import { LogDirectory } from "@ottla/log";
import { decodeBatchSync, encodeBatchSync, type pb, type Uuid } from "@ottla/protocol";
import { type NodeConfig, testConfig, topicSettings } from "@ottla/settings";
import { TopicMetrics } from "./topic-metrics.ts";
import { Timeouts } from "../timeouts.ts";
import { Partition } from "./partition.ts";
import { ProducerLimit } from "./producers/producer-limit.ts";
import type { PartitionPeers, PartitionEnvironment } from "./environment.ts";

export const noTiering: PartitionEnvironment["tiering"] = {
  remoteLog: () => undefined,
  of: () => {
    throw new Error("no partition of this test is tiered");
  },
  whyDiskFills: null,
};

export const noShareGroups: PartitionEnvironment["shareHolds"] = {
  heldFrom: () => Promise.resolve(Infinity),
  keepJobsUntil: () => Promise.resolve(true),
};

export const topicId = "000102030405060708090a0b0c0d0e0f" as Uuid;
export const NODE = 1;

export interface Rig {
  readonly host: MemoryHost;
  readonly partition: Partition;
  readonly directory: LogDirectory;
  readonly environment: PartitionEnvironment;
  readonly fatal: Error[];
  readonly snapshotSlots: Limiter;
  /** Opens and leads another partition of the topic. */
  openPartition(index: number): Promise<Partition>;
  /** Runs virtual time until the promise settles. */
  run<T>(promise: Promise<T>): Promise<T>;
  /** Closes the partition and its log directory, as at a clean stop. */
  close(): Promise<void>;
}

/** The peers of a partition in a cluster of one broker. */
export const nobody: PartitionPeers = {
  controllersLost: false,
  brokerEpoch: () => 7,
  mayJoin: () => false,
  isDemoted: () => false,
  propose: () => {},
  follow: () => {},
  stopFollowing: () => {},
  whyUnreachable: () => null,
  reportProgress: () => {},
  sendAttachRequest: () => {},
  reportTruncation: () => {},
  onImageChanged: () => {},
  onLeading: () => {},
};

export interface RigOptions {
  readonly overrides?: Readonly<Record<string, string>>;
  readonly config?: Partial<NodeConfig>;
  readonly record?: Partial<pb.PartitionRecord>;
  readonly logger?: PartitionEnvironment["logger"];
}

/** One partition on a simulated machine, led by this node unless the record says otherwise. */
export async function openRig(host: MemoryHost = memoryHost(), options: RigOptions = {}): Promise<Rig> {
  const run = <T>(promise: Promise<T>): Promise<T> => host.clock.run(promise);
  const fatal: Error[] = [];
  const config = testConfig(options.config);
  const directory = await run(
    LogDirectory.open({
      disk: host.disk,
      clock: host.clock,
      random: host.random,
      directory: "/data/log",
      cacheBytes: 1 << 20,
      maxOpenFiles: 100,
      minFreeBytes: 8 << 20,
      logger: silentLogger,
      onFatal: (error) => fatal.push(error),
    }),
  );
  const timeouts = new Timeouts(host.clock);
  const environment: PartitionEnvironment = {
    nodeId: NODE,
    clock: host.clock,
    disk: host.disk,
    codecs: host.codecs,
    timeouts,
    directory,
    logger: options.logger ?? silentLogger,
    producerExpirationMs: config.producerIdExpirationMs,
    producerLimit: new ProducerLimit({ clock: host.clock, logger: options.logger ?? silentLogger, config }),
    lagMaxMs: config.replicaLagTimeMaxMs,
    peers: nobody,
    backup: null,
    tiering: noTiering,
    shareHolds: noShareGroups,
    refills: { startIfNeeded: () => null },
    onLeading: () => {},
  };
  const settings = topicSettings(config, new Map(Object.entries(options.overrides ?? {})));
  const snapshotSlots = new Limiter(1);
  const openPartition = async (index: number): Promise<Partition> => {
    const opened = await run(
      Partition.open(
        {
          topicId,
          index,
          topicName: "orders",
          settings,
          metrics: new TopicMetrics("orders"),
          snapshotSlots,
          onFailed: () => {},
          requestReview: () => {},
        },
        environment,
      ),
    );
    opened.lead(recordOf({ partition: index, ...options.record }));
    return opened;
  };
  const partition = await openPartition(0);
  return {
    host,
    partition,
    directory,
    environment,
    fatal,
    snapshotSlots,
    openPartition,
    run,
    close: async () => {
      await run(partition.saveProducers());
      await run(directory.close());
      timeouts.close();
    },
  };
}

export function recordOf(partial: Partial<pb.PartitionRecord> = {}): pb.PartitionRecord {
  return {
    topicId: new Uint8Array(16),
    partition: 0,
    replicas: [NODE],
    isr: [NODE],
    elr: [],
    leader: NODE,
    leaderEpoch: 3,
    partitionEpoch: 0,
    leaderBrokerEpoch: 7,
    adding: [],
    removing: [],
    lastEligible: [],
    addingRate: 0,
    reports: [],
    completeSinceEpoch: undefined,
    guardedSinceEpoch: undefined,
    isUnconfirmed: false,
    guarded: [],
    vacated: [],
    placedBy: 0,
    ...partial,
  };
}

export interface BatchOptions {
  readonly producerId?: number;
  readonly epoch?: number;
  readonly sequence?: number;
  readonly count?: number;
  readonly timestamp?: number;
  readonly value?: string;
  readonly isTransactional?: boolean;
}

export function batchOf(host: MemoryHost, options: BatchOptions = {}): Uint8Array {
  const { count = 1, timestamp = host.clock.wallMs(), value = "v" } = options;
  const records = Array.from({ length: count }, (_, i) => ({ key: null, value: Buffer.from(`${value}${i}`), timestamp: timestamp + i }));
  const producer =
    options.producerId === undefined
      ? {}
      : { producerId: options.producerId, producerEpoch: options.epoch ?? 0, baseSequence: options.sequence ?? 0 };
  return encodeBatchSync(records, { ...producer, ...(options.isTransactional ? { isTransactional: true } : {}) });
}

/** The producer of all transactions below. */
export const transactional = { producerId: 5, producerEpoch: 0 };

/** Produces the one record of a transaction, which stays open.
 * @param number counts the transactions from 1 on */
export async function beginTransaction({ partition, host, run }: Rig, number: number): Promise<void> {
  const batch = batchOf(host, { producerId: transactional.producerId, sequence: number - 1, isTransactional: true });
  await run(partition.produce(batch, { acks: -1, timeoutMs: 1_000, nowMs: host.clock.wallMs(), transaction: number }).acknowledged);
}

export async function endTransaction({ partition, host, run }: Rig, number: number, committed: boolean, producerEpoch = 0): Promise<void> {
  const marker = { ...transactional, producerEpoch, number, committed };
  const error = await run(partition.requireLeader().endTransaction(marker, 1_000, host.clock.wallMs()));
  if (error !== null) throw error;
}

export async function valuesOf(rig: Rig, from = 0): Promise<{ offset: number; value: string }[]> {
  const values: { offset: number; value: string }[] = [];
  const { partition } = rig;
  for (let offset = from; offset < partition.highWatermark;) {
    const { parts, nextOffset } = await rig.run(partition.read(offset, partition.highWatermark, 1 << 20));
    for (const part of parts) {
      for (let at = 0; at < part.length;) {
        const size = new DataView(part.buffer, part.byteOffset + at).getInt32(8) + 12;
        for (const record of decodeBatchSync(part.subarray(at, at + size)))
          values.push({ offset: record.offset, value: Buffer.from(record.value ?? []).toString() });
        at += size;
      }
    }
    offset = nextOffset;
  }
  return values;
}
