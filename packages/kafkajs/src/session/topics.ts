import { type Cluster, Partition, type TopicInfo } from "@ottla/client/internal";
import { errors, ProtocolError } from "@ottla/protocol";
import { deadline, getOrCreate } from "@ottla/runtime";
import type { PartitionMetadata } from "../api/client.ts";

const MAX_NAME_LENGTH = 249;
const OUTAGE_CHECK_MS = 100;

/** The topics that a producer or consumer uses. Partitioners and assigners need their metadata without waiting. */
export class Topics {
  readonly #cluster: Cluster;
  readonly #mayCreate: boolean;
  readonly #timeoutMs: number;
  readonly #unwatch = new Map<string, () => void>();
  readonly #loading = new Map<string, Promise<TopicInfo>>();
  readonly #converted = new WeakMap<TopicInfo, PartitionMetadata[]>();

  constructor(cluster: Cluster, { mayCreate, timeoutMs }: { readonly mayCreate: boolean; readonly timeoutMs: number }) {
    this.#cluster = cluster;
    this.#mayCreate = mayCreate;
    this.#timeoutMs = timeoutMs;
  }

  known(name: string): TopicInfo | undefined {
    return this.#cluster.metadata.topic(name);
  }

  /** Keeps the topic's metadata up to date from the next refresh on. */
  watch(name: string): void {
    if (this.#unwatch.has(name)) return;
    const { metadata } = this.#cluster;
    if (!this.#mayCreate) metadata.neverCreated.add(name);
    this.#unwatch.set(
      name,
      metadata.watch(name, () => this.#loading.has(name)),
    );
  }

  /** Fetches the metadata, which creates a missing topic if the program and the brokers allow that. */
  load(name: string): Promise<TopicInfo> {
    return getOrCreate(this.#loading, name, () => this.#load(name).finally(() => this.#loading.delete(name)));
  }

  partitionMetadata(topic: TopicInfo): PartitionMetadata[] {
    return getOrCreate(this.#converted, topic, () => topic.partitions.map(toPartitionMetadata));
  }

  /** Stands for a partition in a commit, if this client does not read it. */
  async unreadPartition(topic: string, number: number): Promise<Partition> {
    const partition = new Partition(this.known(topic) ?? (await this.load(topic)), number, null);
    partition.revoke();
    return partition;
  }

  async #load(name: string): Promise<TopicInfo> {
    // A name that does not fit into a request would fail the refreshes of all topics.
    if (name.length > MAX_NAME_LENGTH)
      throw new ProtocolError("INVALID_TOPIC_EXCEPTION", `A topic name has ${name.length} characters, and the limit is ${MAX_NAME_LENGTH}`);
    const { metadata, host } = this.#cluster;
    using outage = outageDeadline(this.#cluster);
    const limit = deadline(host.clock, this.#timeoutMs, `Fetching the metadata of topic "${name}"`, outage.signal);
    this.watch(name);
    try {
      return await metadata.resolve(name, limit.signal);
    } catch (error) {
      this.#unwatch.get(name)?.();
      this.#unwatch.delete(name);
      outage.signal.throwIfAborted();
      throw limit.signal.aborted ? (metadata.failure ?? error) : error;
    } finally {
      limit.cancel();
    }
  }
}

/** Applies the cluster's `outageTimeoutMs` to a wait for metadata, whose refreshes continue through an outage. */
function outageDeadline(cluster: Cluster): Disposable & { readonly signal: AbortSignal } {
  const { clock } = cluster.host;
  const startedMs = clock.monotonicMs();
  const controller = new AbortController();
  const check = (): void => {
    const expired = cluster.expiredByOutage;
    if (expired !== null && startedMs <= expired.startedByMs) controller.abort(expired.error);
    else timer = clock.after(OUTAGE_CHECK_MS, check);
  };
  let timer = clock.after(OUTAGE_CHECK_MS, check);
  return { signal: controller.signal, [Symbol.dispose]: () => timer.cancel() };
}

export function toPartitionMetadata({ partition, leader, replicas, isr, offline }: TopicInfo["partitions"][number]): PartitionMetadata {
  const partitionErrorCode = leader < 0 ? errors.LEADER_NOT_AVAILABLE.code : 0;
  return { partitionErrorCode, partitionId: partition, leader, replicas: [...replicas], isr: [...isr], offlineReplicas: [...offline] };
}
