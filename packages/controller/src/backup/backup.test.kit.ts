import { type Logger, memoryHost, type MemoryHost, type MemoryObjectStores, silentLogger } from "@ottla/host";
import { type pb, uuidFromBytes } from "@ottla/protocol";
import { listPoints, readPoint } from "@ottla/remote";
import type { NodeConfig } from "@ottla/settings";
import { newTopic } from "../commands/decisions.test.kit.ts";
import { startController, TestBroker } from "../controller.test.kit.ts";
import type { Controller } from "../controller.ts";

export const URL = "memory://backups";
export const INTERVAL_MS = 60_000;

const never = new AbortController().signal;

/** A broker that plays its part in the backup without logs. It commits uploads, but writes no objects. */
export class BackupBroker extends TestBroker {
  /** The log end offsets by "topic-partition"; 0 if absent. */
  readonly ends = new Map<string, number>();
  /** Whether it reports its cuts by itself. */
  responds = true;
  #answered = 0;

  get barrier(): number {
    return this.image.backup?.barrier ?? 0;
  }

  async poll(): Promise<void> {
    if (!this.responds || this.image.backup?.pending !== true || this.barrier === this.#answered) return;
    this.#answered = this.barrier;
    await this.cut();
  }

  async cut(): Promise<void> {
    const { barrier } = this;
    const partitions = this.cuts();
    const behind = partitions.filter((cut) => cut.endOffset !== (this.#uploaded(cut)?.endOffset ?? 0));
    if (behind.length > 0) await this.upload(behind, barrier);
    await this.report({ case: "cuts", value: { partitions } }, barrier);
  }

  cuts(): pb.PartitionCut[] {
    return [...this.image.topics()].flatMap(({ name, partitions }) =>
      partitions
        .filter(({ leader }) => leader === this.nodeId)
        .map(({ topicId, partition, leaderEpoch }) => {
          const endOffset = this.ends.get(`${name}-${partition}`) ?? 0;
          return { topicId, partition, leaderEpoch, startOffset: 0, endOffset, transactions: [] };
        }),
    );
  }

  /** @returns the error message of each upload */
  async upload(cuts: readonly pb.PartitionCut[], generation: number, tiered?: boolean): Promise<string[]> {
    const changes = cuts.map((cut) => {
      const { topicId, partition, leaderEpoch, endOffset } = cut;
      const version = (this.#uploaded(cut)?.version ?? 0) + 1;
      const upload = { version, manifest: undefined, endOffset, stableOffset: endOffset, lastEpoch: 0, sizeBytes: 10 * endOffset };
      return { topicId, partition, leaderEpoch, upload, startOffset: 0, resetsStart: false, tiered, damage: undefined, revivedPoint: 0 };
    });
    const value = { storeId: this.image.backup?.storeId ?? "", generation, uploadedBytes: 100, changes };
    const { reply } = await this.ask({ case: "changeRemoteLogs", value });
    return reply.case === "changeRemoteLogs" ? reply.value.outcomes.map(({ errorMessage }) => errorMessage) : [];
  }

  async report(report: pb.ReportBackupCommand["report"], barrier = this.barrier): Promise<void> {
    await this.ask({ case: "reportBackup", value: { barrier, report } });
  }

  ask(command: pb.Command["command"]): Promise<pb.CommandReply> {
    return this.send(command);
  }

  #uploaded({ topicId, partition }: pb.PartitionCut): pb.RemoteUpload | undefined {
    return this.image.remoteLog(uuidFromBytes(topicId), partition)?.upload;
  }
}

/** One controller with a backup, and two brokers. */
export class BackedUpCluster {
  host: MemoryHost;
  controller!: Controller;
  one!: BackupBroker;
  two!: BackupBroker;
  /** What the controller has logged about the backup, as "level: message". */
  readonly logged: string[] = [];
  #incarnation = 0;

  constructor(host = memoryHost({ seed: 1 })) {
    this.host = host;
  }

  /** Starts a cluster whose topic "orders" has a partition on each broker. */
  static async start(config: Partial<NodeConfig> = {}, host?: MemoryHost): Promise<BackedUpCluster> {
    const cluster = new BackedUpCluster(host);
    await cluster.open(config);
    await cluster.createTopic("orders");
    return cluster;
  }

  get stores(): MemoryObjectStores {
    return this.host.objectStores.shared;
  }

  async open(config: Partial<NodeConfig> = {}): Promise<void> {
    const record =
      (level: string) =>
      (_: unknown, message: string): void =>
        void (/back(ed)? ?up|restore point/i.test(message) && this.logged.push(`${level}: ${message}`));
    const logger: Logger = { ...silentLogger, info: record("info"), warn: record("warn"), error: record("error"), child: () => logger };
    const settings = { remoteStorageUrl: URL, remoteBackupIntervalMs: INTERVAL_MS, ...config };
    ({ controller: this.controller } = await startController(this.host, { config: settings, logger }));
    this.one = await this.join(1);
    this.two = await this.join(2);
  }

  async join(nodeId: number): Promise<BackupBroker> {
    const broker = new BackupBroker(this.host, this.controller, nodeId);
    await broker.join(++this.#incarnation);
    const { clock } = this.host;
    const poll = (): void => {
      void broker.poll();
      clock.after(250, poll);
    };
    poll();
    return broker;
  }

  async restart(config: Partial<NodeConfig> = {}): Promise<void> {
    this.host.crash();
    await this.reopen(this.host.restart(), config);
  }

  /** Starts the cluster on another machine, with the same logs in its brokers. */
  async reopen(host: MemoryHost, config: Partial<NodeConfig> = {}): Promise<void> {
    const before = [this.one.ends, this.two.ends].flatMap((ends) => [...ends]);
    this.host = host;
    await this.open(config);
    for (const [name, end] of before) for (const { ends } of [this.one, this.two]) ends.set(name, end);
  }

  async createTopic(name: string): Promise<Uint8Array> {
    const topics = [newTopic({ name, partitions: -1, assignments: [{ nodes: [1] }, { nodes: [2] }] })];
    const { reply } = await this.one.run({ case: "createTopics", value: { topics, validateOnly: false } });
    const created = reply.case === "createTopics" ? reply.value.topics[0] : undefined;
    if (created?.errorCode !== 0) throw new Error(`Cannot create ${name}: ${created?.errorMessage}`);
    return created.topicId.slice();
  }

  async commitOffset(offset: number): Promise<void> {
    const topicId = this.one.image.topicByName("orders")?.idBytes ?? new Uint8Array(0);
    const offsets = [{ topicId, partition: 0, offset, leaderEpoch: -1, metadata: "" }];
    await this.one.run({
      case: "commitOffsets",
      value: { member: undefined, transaction: undefined, retentionMs: 0, group: "g", offsets },
    });
  }

  run<Result>(promise: Promise<Result>): Promise<Result> {
    return this.host.clock.run(promise);
  }

  pass(ms: number): Promise<void> {
    return this.host.clock.advance(ms);
  }

  async nextBarrier(): Promise<number> {
    const { barrier } = this.one;
    await this.host.clock.runUntil(() => this.one.barrier > barrier && this.two.barrier > barrier, 2 * INTERVAL_MS);
    return this.one.barrier;
  }

  /** Waits until the next barrier is completed. */
  async backedUp(): Promise<void> {
    const fromMs = this.host.clock.wallMs();
    await this.host.clock.runUntil(() => (this.one.image.backup?.completeToMs ?? 0) > fromMs, 2 * INTERVAL_MS);
    await this.pass(100);
  }

  async status(): Promise<pb.DescribeBackupAnswer> {
    const { reply, errorMessage } = await this.one.run({ case: "describeBackup", value: {} });
    if (reply.case !== "describeBackup") throw new Error(errorMessage);
    return reply.value;
  }

  async events(): Promise<string[]> {
    const { reply } = await this.one.run({ case: "describeEvents", value: { afterNumber: 0, limit: 0 } });
    return reply.case === "describeEvents" ? reply.value.events.filter(({ kind }) => kind === "backup").map(({ text }) => text) : [];
  }

  metric(name: string): unknown {
    return this.controller.samples().find((metric) => metric.name === name)?.values;
  }

  async points(url = URL): Promise<pb.RestorePoint[]> {
    const store = this.stores.open(url);
    const names = await listPoints(store, never);
    return await Promise.all(names.map((name) => readPoint(store, this.host.codecs, name, never)));
  }
}

/** The end offsets of a point's partitions. */
export function endsOf(point: pb.RestorePoint | undefined): (number | undefined)[] {
  return (point?.partitions ?? []).map(({ cut }) => cut?.endOffset);
}

export function offsetsOf(point: pb.RestorePoint | undefined): number[] {
  return (point?.facts ?? []).flatMap(({ record }) => (record.case === "groupOffsets" ? record.value.offsets : []));
}
