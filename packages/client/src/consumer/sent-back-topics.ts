import { errorName, originalTopicOf, sentBackTopic, uuidFromBytes, type Uuid } from "@ottla/protocol";
import { delay } from "@ottla/runtime";
import { isDeniedOverKafka } from "../connection/authorized-operations.ts";
import type { Cluster } from "../connection/cluster.ts";

const POLL_MS = 5_000;
/** Apache Kafka logs each request that it denies, so a user without the permission asks rarely. */
const DENIED_POLL_MS = 300_000;

/** A topic with the dead letters that were sent back to a group. */
export interface SentBackTopic {
  readonly name: string;
  readonly id: Uuid;
  readonly idBytes: Uint8Array;
  readonly partitionCount: number;
  /** The topic that the dead letters came from. */
  readonly original: string;
}

/**
 * Finds the topics through which dead letters come back to a group (ADR 0033). They exist only once somebody has sent a dead letter back,
 * and a subscription to them would fail on a cluster that denies them.
 */
export class SentBackTopics {
  readonly #cluster: Cluster;
  readonly #group: string;
  #isDenied = false;
  /** The topics that the last look has found. */
  all: readonly SentBackTopic[] = [];

  constructor(cluster: Cluster, group: string) {
    this.#cluster = cluster;
    this.#group = group;
  }

  /** Updates {@link all}.
   * @param originals the topics that the group reads
   * @throws ProtocolError when no broker answers */
  async look(originals: readonly string[], signal: AbortSignal): Promise<void> {
    const names = originals.map((topic) => sentBackTopic(this.#group, topic));
    if (names.length === 0) return;
    const value = { names, topicIds: [], allTopics: false, allowAutoCreation: false };
    const { topics } = await this.#cluster.call("metadata", { case: "metadata", value }, { signal });
    const found: SentBackTopic[] = [];
    this.#isDenied = topics.some(({ errorCode }) => errorName(errorCode) === "TOPIC_AUTHORIZATION_FAILED");
    for (const { name, topicId, errorCode, partitions } of topics) {
      const known = this.all.find((each) => each.name === name);
      if (errorCode !== 0) {
        // Any other error says nothing about the topic.
        if (known !== undefined && errorName(errorCode) !== "UNKNOWN_TOPIC_OR_PARTITION") found.push(known);
      } else if (known !== undefined || (await this.#mayRead(name, signal))) {
        const original = originalTopicOf(name) ?? name;
        found.push({ name, id: uuidFromBytes(topicId), idBytes: topicId, partitionCount: partitions.length, original });
      }
    }
    this.all = found;
  }

  /** Looks at intervals until the signal aborts, and calls `onChange` when {@link all} has changed. Never rejects. */
  async watch(originals: () => readonly string[], onChange: () => void, signal: AbortSignal): Promise<void> {
    const summary = (): string => String(this.all.map(({ id, partitionCount }) => `${id} ${partitionCount}`).sort());
    for (let reported = summary(); !signal.aborted;) {
      try {
        await delay(this.#cluster.host.clock, this.#isDenied ? DENIED_POLL_MS : POLL_MS, signal);
        await this.look(originals(), signal);
      } catch {
        continue; // the reader's own requests report a cluster that is down
      }
      if (summary() !== reported && !signal.aborted) onChange();
      reported = summary();
    }
  }

  /** Checks the permission in advance, because a denied fetch would stop a consumer that may read all the topics that it names. */
  async #mayRead(topic: string, signal: AbortSignal): Promise<boolean> {
    // On Ottla, whoever may read the original topic may read this one.
    if (this.#cluster.isOttla || (await this.#cluster.protocol({ signal })) === "grpc") return true;
    if (!(await isDeniedOverKafka(this.#cluster, { operation: "read", topic }, signal))) return true;
    this.#isDenied = true;
    this.#cluster.warnOnce(
      { group: this.#group, topic },
      `dead letters were sent back to group "${this.#group}", and wait until its user has the permission Read on topic "${topic}"`,
    );
    return false;
  }
}
