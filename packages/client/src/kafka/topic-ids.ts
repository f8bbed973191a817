import { hashOf } from "@ottla/runtime";
import { type Uuid, uuidFromBytes, uuidToText } from "@ottla/protocol";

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

function madeUpId(name: string): Uuid {
  return uuidFromBytes(hashOf("sha256", Buffer.from(name)).subarray(0, 16));
}

/** Whether an id that was stored earlier is that of the same topic. One from before the cluster had topic ids fits any topic of its name.
 * @internal */
export function isSameTopicId(name: string, stored: string | undefined, current: string | undefined): boolean {
  return stored === current || stored === uuidToText(madeUpId(name));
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

  /**
   * While a cluster is upgraded to a release with topic ids, only some brokers report them. A topic keeps the kind of id that it had first,
   * because another id would mean that it was deleted and created again.
   */
  note(name: string, reportedId: Uuid): KnownTopic {
    const known = this.#byName.get(name);
    const isMadeUp = reportedId === NO_TOPIC_ID;
    const topic =
      known !== undefined && (known.isMadeUp || isMadeUp) ? known : { name, id: isMadeUp ? madeUpId(name) : reportedId, isMadeUp };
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
