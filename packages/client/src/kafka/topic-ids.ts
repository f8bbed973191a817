import { hashOf } from "@ottla/runtime";
import { type Uuid, uuidFromBytes } from "@ottla/protocol";

/** The topics that metadata responses named longest ago are forgotten first. */
const MAX_TOPICS = 200_000;

/** What Kafka sends in place of an id that it does not have. */
export const NO_TOPIC_ID: Uuid = uuidFromBytes(new Uint8Array(16));

export interface KnownTopic {
  readonly name: string;
  readonly id: Uuid;
  /** True if the cluster has no topic ids. The id is then a hash of the name, and must not be sent. */
  readonly isMadeUp: boolean;
}

/** The client's messages name topics by id, and many of Kafka's by name. This has the pairs from all metadata responses. */
export class TopicIds {
  readonly #byName = new Map<string, KnownTopic>();
  readonly #byId = new Map<Uuid, KnownTopic>();

  byName(name: string): KnownTopic | undefined {
    return this.#byName.get(name);
  }

  /** Undefined also for a topic that was deleted and whose name another topic has now. */
  byId(id: Uuid | Uint8Array): KnownTopic | undefined {
    return this.#byId.get(typeof id === "string" ? id : uuidFromBytes(id));
  }

  note(name: string, reportedId: Uuid): KnownTopic {
    const isMadeUp = reportedId === NO_TOPIC_ID;
    const id = isMadeUp ? uuidFromBytes(hashOf("sha256", Buffer.from(name)).subarray(0, 16)) : reportedId;
    this.#forget(name);
    if (this.#byName.size >= MAX_TOPICS) this.#forget(this.#byName.keys().next().value ?? name);
    const topic = { name, id, isMadeUp };
    this.#byName.set(name, topic);
    this.#byId.set(id, topic);
    return topic;
  }

  #forget(name: string): void {
    const known = this.#byName.get(name);
    if (known !== undefined) this.#byId.delete(known.id);
    this.#byName.delete(name);
  }
}
