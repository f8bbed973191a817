import type { ConfigEntry, TopicDescription } from "@ottla/client";
import { getOrCreate } from "@ottla/host";
import { DELAYED_JOBS_UNTIL } from "@ottla/protocol";
import type { BrokerCluster } from "../brokers/broker-cluster.ts";

const MINUTE_MS = 60_000;

/** One call of `pass`: everything that existed at `atMs` counts as `ms` older. */
interface TimeJump {
  readonly atMs: number;
  readonly ms: number;
  /** The end offset of each partition at `atMs`, by "topic partition". */
  readonly ends: ReadonlyMap<string, number>;
}

/**
 * Implements `passTime` of a test cluster: treats existing records, committed offsets and open transactions as older, and removes those
 * that have then expired. No clock is changed, so new records get real timestamps.
 */
export class TimeSkipper {
  readonly #cluster: BrokerCluster;
  #jumps: TimeJump[] = [];

  constructor(cluster: BrokerCluster) {
    this.#cluster = cluster;
  }

  clear(): void {
    this.#jumps = [];
  }

  async pass(ms: number): Promise<void> {
    const admin = this.#cluster.ottla.admin();
    const topics = (await admin.describeTopics()).filter(({ name }) => !name.startsWith("__"));
    this.#jumps.push({ atMs: Date.now(), ms, ends: await this.#endsOf(topics) });
    await Promise.all([this.#expireRecords(topics, ms), this.#expireOffsets(), this.#expireTransactions()]);
  }

  /** The age of something with this timestamp, including the time that `pass` has added since. */
  #ageMs(sinceMs: number): number {
    const passed = this.#jumps.filter(({ atMs }) => sinceMs <= atMs);
    return Date.now() - sinceMs + passed.reduce((sum, { ms }) => sum + ms, 0);
  }

  async #endsOf(topics: readonly TopicDescription[]): Promise<Map<string, number>> {
    const queries = topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partition }) => ({ topic: name, partition, at: "latest" as const })),
    );
    const ends = await this.#cluster.ottla.admin().listOffsets(queries);
    return new Map(ends.map(({ topic, partition, offset }) => [`${topic} ${partition}`, offset]));
  }

  /**
   * Deletes the records that are older than their topic's `retention.ms`. Unlike a broker, this does not wait until a whole segment has
   * expired.
   */
  async #expireRecords(topics: readonly TopicDescription[], ms: number): Promise<void> {
    const admin = this.#cluster.ottla.admin();
    const described = await admin.describeConfigs(topics.map(({ name }) => ({ topic: name })));
    const limitsMs = new Map(topics.map(({ name }, at) => [name, retentionMs(described[at]?.configs ?? [])]));
    const expiring = topics.filter(({ name }) => Number.isFinite(limitsMs.get(name)));
    if (expiring.length === 0) return;
    // The time until which a topic is kept for its delayed jobs comes closer too.
    for (const { resource, configs } of described) {
      const dueMs = Number(valueOf(configs, DELAYED_JOBS_UNTIL) ?? -1);
      if (dueMs >= 0) await admin.alterConfigs([{ resource, set: { [DELAYED_JOBS_UNTIL]: String(Math.max(-1, Math.ceil(dueMs - ms))) } }]);
    }
    // A frozen broker would never answer, so only the leaders are asked.
    const leaders = new Set(expiring.flatMap(({ partitions }) => partitions.map(({ leader }) => leader)));
    const held = this.#cluster.brokers.flatMap((broker) => (leaders.has(broker.nodeId) ? broker.heldOffsets() : []));
    const heldFrom = new Map((await Promise.all(held)).flat());
    await using consumer = this.#cluster.ottla.consumer({
      assign: expiring.map(({ name }) => name),
      until: "end",
      expectsOpenTransactions: true,
      isolation: "read_uncommitted",
    });
    // Records can be deleted only from the start of a partition. So `before`, the offset below which to delete, stops at the first
    // unexpired record.
    const deletions = new Map<string, { topic: string; partition: number; before: number; foundUnexpired: boolean }>();
    for await (const { topic, partition, offset, timestamp } of consumer) {
      const partitionKey = `${topic} ${partition}`;
      const deletion = getOrCreate(deletions, partitionKey, () => ({ topic, partition, before: offset, foundUnexpired: false }));
      // Each call of `pass` ages the records that existed then: those below the end offset that it noted.
      const passedMs = this.#jumps.reduce((sum, { ms, ends }) => sum + (offset < (ends.get(partitionKey) ?? 0) ? ms : 0), 0);
      const ageMs = Date.now() - timestamp + passedMs;
      if (ageMs <= (limitsMs.get(topic) ?? Infinity) || offset >= (heldFrom.get(partitionKey) ?? Infinity)) deletion.foundUnexpired = true;
      else if (!deletion.foundUnexpired) deletion.before = offset + 1;
    }
    const partitions = [...deletions.values()].map(({ topic, partition, before }) => ({ topic, partition, before }));
    if (partitions.length > 0) await admin.deleteRecords(partitions);
  }

  /** An imitated Kafka removes the offsets of consumer groups without members after `offsets.retention.minutes`. Ottla keeps them. */
  async #expireOffsets(): Promise<void> {
    if (!this.#cluster.isImitation) return;
    const admin = this.#cluster.ottla.admin();
    const limitMs = MINUTE_MS * Number(await this.#nodeSetting("offsets.retention.minutes"));
    const unused = (await admin.listGroups()).filter(({ members, type }) => members === 0 && type !== "share");
    await Promise.all(
      unused.map(async ({ group }) => {
        const offsets = await admin.fetchGroupOffsets(group);
        const expired = offsets.filter(({ commitTimeMs }) => this.#ageMs(commitTimeMs) > limitMs);
        if (expired.length === offsets.length) return admin.deleteGroups([group]);
        if (expired.length > 0)
          await admin.deleteGroupOffsets(
            group,
            expired.map(({ topic, partition }) => ({ topic, partition })),
          );
      }),
    );
  }

  /** Aborts the transactions that have exceeded their timeout. */
  async #expireTransactions(): Promise<void> {
    const admin = this.#cluster.ottla.admin();
    const open = await admin.listTransactions({ unfinished: true });
    const expired = open.filter(
      ({ state, startedMs, timeoutMs }) => state === "ongoing" && startedMs !== null && this.#ageMs(startedMs) > timeoutMs,
    );
    await Promise.all(expired.map(({ transactionalId }) => admin.abortTransaction(transactionalId)));
  }

  async #nodeSetting(name: string): Promise<string | null> {
    const [described] = await this.#cluster.ottla.admin().describeConfigs([{ broker: 1 }]);
    return valueOf(described?.configs ?? [], name);
  }
}

type Configs = readonly Pick<ConfigEntry, "name" | "value">[];

/** Infinity for a topic whose records do not expire. */
function retentionMs(configs: Configs): number {
  const ms = Number(valueOf(configs, "retention.ms"));
  return ms < 0 || !valueOf(configs, "cleanup.policy")?.includes("delete") ? Infinity : ms;
}

function valueOf(configs: Configs, name: string): string | null {
  return configs.find((entry) => entry.name === name)?.value ?? null;
}
