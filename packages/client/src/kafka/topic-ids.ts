import { hashOf } from "@ottla/runtime";
import { type Uuid, uuidFromBytes, uuidToText } from "@ottla/protocol";
import { EpochRewind } from "./epoch-rewind.ts";

/** The topics that metadata responses named longest ago are forgotten first. */
const MAX_TOPICS = 200_000;

/** How many made-up ids a name has. */
const MADE_UP_IDS = 256;

/** What Kafka sends in place of an id that it does not have. */
export const NO_TOPIC_ID: Uuid = uuidFromBytes(new Uint8Array(16));

export interface KnownTopic {
  readonly name: string;
  readonly id: Uuid;
  /** True if the cluster has no topic ids. The id is then a hash of the name, and must not be sent. */
  readonly isMadeUp: boolean;
}

/** A made-up id is a hash of the name. Its last byte changes each time that this client finds the topic created again. */
function madeUpId(name: string, recreations: number): Uuid {
  const bytes = Buffer.from(hashOf("sha256", Buffer.from(name)).subarray(0, 16));
  bytes.writeUInt8((bytes.readUInt8(15) + recreations) % MADE_UP_IDS, 15);
  return uuidFromBytes(bytes);
}

function madeUpIds(name: string): Uuid[] {
  return Array.from({ length: MADE_UP_IDS }, (_, recreations) => madeUpId(name, recreations));
}

/** Whether an id that was stored earlier is that of the same topic. One from before the cluster had topic ids fits any topic of its name. */
export function isSameTopicId(name: string, stored: string | undefined, current: string | undefined): boolean {
  return stored === current || madeUpIds(name).some((id) => stored === uuidToText(id));
}

/** The client's messages name topics by id, and many of Kafka's by name. This has the pairs from all metadata responses. */
export class TopicIds {
  readonly #byName = new Map<string, KnownTopic>();
  readonly #byId = new Map<Uuid, KnownTopic>();
  /** For the topics with made-up ids. */
  readonly #epochs = new WeakMap<KnownTopic, EpochRewind>();

  byName(name: string): KnownTopic | undefined {
    return this.#byName.get(name);
  }

  /** Undefined also for a topic that was deleted and whose name another topic has now. */
  byId(id: Uuid | Uint8Array): KnownTopic | undefined {
    return this.#byId.get(typeof id === "string" ? id : uuidFromBytes(id));
  }

  /**
   * While a cluster is upgraded to a release with topic ids, only some brokers report them. A topic keeps the kind of id that it had first,
   * because another id would mean that it was deleted and created again.
   */
  note(name: string, reportedId: Uuid): KnownTopic {
    const known = this.#byName.get(name);
    const isMadeUp = reportedId === NO_TOPIC_ID;
    const topic =
      known !== undefined && (known.isMadeUp || isMadeUp) ? known : { name, id: isMadeUp ? madeUpId(name, 0) : reportedId, isMadeUp };
    return this.#store(topic);
  }

  /**
   * Without topic ids, only leader epochs that go back show that a topic was deleted and created again. It then gets another id, as it
   * would from a cluster that has ids.
   * @param epochs the leader epoch of each partition in a metadata response
   */
  noteEpochs(topic: KnownTopic, epochs: ReadonlyMap<number, number>, nowMs: number): KnownTopic {
    const rewind = this.#epochs.get(topic) ?? new EpochRewind();
    this.#epochs.set(topic, rewind);
    if (!rewind.isShownBy(epochs, nowMs)) return topic;
    return this.#store({ ...topic, id: madeUpId(topic.name, madeUpIds(topic.name).indexOf(topic.id) + 1) });
  }

  #store(topic: KnownTopic): KnownTopic {
    const { name } = topic;
    this.#forget(name);
    if (this.#byName.size >= MAX_TOPICS) this.#forget(this.#byName.keys().next().value ?? name);
    this.#byName.set(name, topic);
    this.#byId.set(topic.id, topic);
    return topic;
  }

  #forget(name: string): void {
    const known = this.#byName.get(name);
    if (known !== undefined) this.#byId.delete(known.id);
    this.#byName.delete(name);
  }
}
