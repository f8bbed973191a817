import type { ClusterImage } from "@ottla/metadata";
import type { Uuid } from "@ottla/protocol";

const CLIENTS_PER_TOPIC_MAX = 1000;
/** Once the broker remembers this many clients of all its topics together, only topics with very few clients may gain more. */
const CLIENTS_MAX = 20_000;
const CLIENTS_PER_TOPIC_MIN = 8;
/** A full topic makes room at most this often, so that neither random client ids nor too many real clients cost much CPU. */
const PRUNE_EVERY_MS = 1000;
/** A rate is the average over the current window and the previous one. */
const WINDOW_MS = 30_000;

/** What one client has written to a topic, or read from it. All times are on the wall clock. */
class Usage {
  readonly firstMs: number;
  lastMs: number;
  #windowStartMs: number;
  #records = 0;
  #bytes = 0;
  #previousRecords = 0;
  #previousBytes = 0;

  constructor(nowMs: number) {
    this.firstMs = this.lastMs = this.#windowStartMs = nowMs;
  }

  add(nowMs: number, records: number, bytes: number): void {
    if (nowMs - this.#windowStartMs >= WINDOW_MS) this.#advance(nowMs);
    this.lastMs = nowMs;
    this.#records += records;
    this.#bytes += bytes;
  }

  rates(nowMs: number): { recordsPerMinute: number; bytesPerMinute: number } {
    this.#advance(nowMs);
    const minutes = Math.max(1000, nowMs - Math.max(this.firstMs, this.#windowStartMs - WINDOW_MS)) / 60_000;
    return {
      recordsPerMinute: Math.round((this.#previousRecords + this.#records) / minutes),
      bytesPerMinute: Math.round((this.#previousBytes + this.#bytes) / minutes),
    };
  }

  #advance(nowMs: number): void {
    const windows = Math.floor((nowMs - this.#windowStartMs) / WINDOW_MS);
    if (windows < 1) return;
    this.#windowStartMs += windows * WINDOW_MS;
    this.#previousRecords = windows === 1 ? this.#records : 0;
    this.#previousBytes = windows === 1 ? this.#bytes : 0;
    this.#records = this.#bytes = 0;
  }
}

interface ClientsOfTopic {
  readonly byKey: Map<string, Usage>;
  prunedMs: number;
  /** When a client that is not in `byKey` for lack of room was last seen; 0 if there is none. */
  omittedMs: number;
}

/** Remembers, in bounded memory, which clients have used each topic at this broker. A key is the text that identifies a client. */
export class TopicClients {
  readonly sinceMs: number;
  readonly #image: Pick<ClusterImage, "topic">;
  readonly #topics = new Map<Uuid, ClientsOfTopic>();
  #count = 0;

  constructor(image: Pick<ClusterImage, "topic">, nowMs: number) {
    this.#image = image;
    this.sinceMs = nowMs;
  }

  /** Runs for every produce and fetch, so it allocates nothing for a known client.
   * @param key null for a request that is not counted */
  record(topicId: Uuid, key: string | null, nowMs: number, records: number, bytes: number): void {
    if (key !== null) (this.#topics.get(topicId)?.byKey.get(key) ?? this.#admit(topicId, key, nowMs))?.add(nowMs, records, bytes);
  }

  of(topicId: Uuid): Readonly<ClientsOfTopic> | undefined {
    return this.#topics.get(topicId);
  }

  forgetTopic(topicId: Uuid): void {
    this.#count -= this.#topics.get(topicId)?.byKey.size ?? 0;
    this.#topics.delete(topicId);
  }

  #admit(topicId: Uuid, key: string, nowMs: number): Usage | null {
    if (this.#image.topic(topicId) === undefined) return null;
    let topic = this.#topics.get(topicId);
    if (topic === undefined) this.#topics.set(topicId, (topic = { byKey: new Map(), prunedMs: 0, omittedMs: 0 }));
    if (topic.byKey.size >= (this.#count < CLIENTS_MAX ? CLIENTS_PER_TOPIC_MAX : CLIENTS_PER_TOPIC_MIN)) {
      if (Math.abs(nowMs - topic.prunedMs) < PRUNE_EVERY_MS) {
        topic.omittedMs = nowMs;
        return null;
      }
      this.#prune(topic, nowMs);
    }
    const usage = new Usage(nowMs);
    topic.byKey.set(key, usage);
    this.#count++;
    return usage;
  }

  /**
   * Drops a quarter of a topic's clients. Steady clients go last: those that have been silent for less time than they were active.
   * Among the others, a client goes sooner the more newer ones look like it, so that random ids displace each other, and not a nightly job.
   */
  #prune(topic: ClientsOfTopic, nowMs: number): void {
    const newestFirst = [...topic.byKey].sort(([, one], [, other]) => other.lastMs - one.lastMs);
    const lookalikes = Map.groupBy(newestFirst, ([key]) => key.replaceAll(/\b[a-z_]*\d\w*/gi, ""));
    const ranked = [...lookalikes.values()].flatMap((clients) =>
      clients.map(([key, { firstMs, lastMs }], newer) => ({ key, lastMs, rank: nowMs - lastMs < lastMs - firstMs ? -1 : newer })),
    );
    ranked.sort((one, other) => other.rank - one.rank || one.lastMs - other.lastMs);
    for (const { key, lastMs } of ranked.slice(0, ranked.length / 4)) {
      topic.byKey.delete(key);
      topic.omittedMs = Math.max(topic.omittedMs, lastMs);
      this.#count--;
    }
    topic.prunedMs = nowMs;
  }
}
