import type { Ottla, OutgoingRecord } from "@ottla/client";
import { ProtocolError } from "@ottla/protocol";

/**
 * For `ottla produce`: creates a missing topic, and adds partitions to it as the input records name them, so that a topic can be copied
 * without creating the target first. A topic that already existed is not changed.
 */
export class AutoPartitions {
  readonly #ottla: Ottla;
  readonly #topic: string;
  readonly #signal: AbortSignal;
  /** The partition count of the topic if this class created it; Infinity if it existed before or may not be created. */
  #partitions = 0;

  constructor(ottla: Ottla, topic: string, signal: AbortSignal) {
    this.#ottla = ottla;
    this.#topic = topic;
    this.#signal = signal;
  }

  /**
   * Resolves once the record's partition exists. Returns null if there is nothing to do, because a promise for each record would be slow.
   */
  prepare({ partition }: OutgoingRecord): Promise<void> | null {
    return partition === undefined || partition < this.#partitions ? null : this.#extend(partition + 1);
  }

  async #extend(partitions: number): Promise<void> {
    const options = { signal: this.#signal };
    const admin = this.#ottla.admin();
    // The count is 0 only at the first call, which decides whether this class creates the topic.
    // The input names the partition of each record, so added partitions move no key.
    if (this.#partitions > 0) await admin.createPartitions(this.#topic, partitions, { ...options, force: true });
    else if ((await this.#exists()) || !(await this.#mayBeCreated())) partitions = Number.POSITIVE_INFINITY;
    else await admin.createTopic({ name: this.#topic, partitions }, options);
    this.#partitions = partitions;
  }

  async #exists(): Promise<boolean> {
    try {
      await this.#ottla.admin().describeTopics([this.#topic], { signal: this.#signal });
      return true;
    } catch (error) {
      if (error instanceof ProtocolError && error.error === "UNKNOWN_TOPIC_OR_PARTITION") return false;
      throw error;
    }
  }

  /** Whether the cluster allows creating topics automatically. */
  async #mayBeCreated(): Promise<boolean> {
    const admin = this.#ottla.admin();
    const { nodes } = await admin.describeCluster({ signal: this.#signal });
    const broker = nodes[0]?.nodeId ?? "default";
    const [described] = await admin.describeConfigs([{ broker }], { names: ["auto.create.topics.enable"], signal: this.#signal });
    return described?.configs[0]?.value === "true";
  }
}
