import { errorName, errors, ProtocolError, uuidFromBytes, type Uuid } from "@ottla/protocol";
import type { Cluster } from "../../connection/cluster.ts";
import type { GroupSettings } from "./settings.ts";

const MIN_POLL_MS = 5_000;
/** A pattern needs the metadata of all topics, so a large cluster is asked less often. */
const POLL_MS_PER_PARTITION = 3;

/** Existing topics by name. */
export type TopicSnapshot = ReadonlyMap<string, { readonly id: Uuid; readonly partitionCount: number }>;

/**
 * The topics of a classic member. Its coordinator knows nothing of topics, so the member evaluates its pattern itself, and notices when a
 * topic is created, deleted or gets more partitions. The group leader does the latter for the topics of all members.
 */
export class SubscribedTopics {
  readonly #cluster: Cluster;
  readonly #settings: GroupSettings;
  readonly #ownNames: ReadonlySet<string>;
  /** The topics that only other members subscribe to; empty unless this member leads. */
  #ofOthers: readonly string[] = [];
  /** The topics with which the current assignment was made. */
  snapshot: TopicSnapshot = new Map();
  /** The subscription, with the pattern evaluated. */
  names: readonly string[] = [];
  pollIntervalMs = MIN_POLL_MS;

  constructor(cluster: Cluster, settings: GroupSettings) {
    this.#cluster = cluster;
    this.#settings = settings;
    this.#ownNames = new Set(settings.names);
  }

  /** Called before each join.
   * @throws ProtocolError TOPIC_AUTHORIZATION_FAILED, or the error of the request */
  async refresh(signal: AbortSignal): Promise<void> {
    const snapshot = await this.#fetch([], signal);
    this.#ofOthers = [];
    this.snapshot = snapshot;
    this.names = this.#settings.expression === null ? this.#settings.names : [...snapshot.keys()].sort();
  }

  /** Called on the leader before it assigns. The members may have waited long for each other, so the metadata is fetched again. */
  async refreshAsLeader(ofAllMembers: readonly string[], signal: AbortSignal): Promise<void> {
    const ofOthers = [...new Set(ofAllMembers)].filter((name) => !this.isOwn(name));
    const fetched = await this.#fetch(ofOthers, signal);
    // A topic that has begun to match since the join is left out, so that it counts as a change.
    const subscribed = new Set(this.names);
    this.snapshot = new Map([...fetched].filter(([name]) => subscribed.has(name) || !this.isOwn(name)));
    this.#ofOthers = ofOthers;
  }

  /** Whether the topics differ from {@link snapshot}. */
  async hasChanged(signal: AbortSignal): Promise<boolean> {
    const before = this.snapshot;
    const now = await this.#fetch(this.#ofOthers, signal);
    if (before !== this.snapshot) return false;
    const isSame = ([name, { id, partitionCount }]: [string, { id: Uuid; partitionCount: number }]): boolean =>
      before.get(name)?.id === id && before.get(name)?.partitionCount === partitionCount;
    return now.size !== before.size || ![...now].every(isSame);
  }

  isOwn(name: string): boolean {
    const { expression } = this.#settings;
    return expression === null ? this.#ownNames.has(name) : expression.matches(name, this.#cluster.traits);
  }

  async #fetch(ofOthers: readonly string[], signal: AbortSignal): Promise<TopicSnapshot> {
    const { names, expression } = this.#settings;
    const allTopics = expression !== null;
    const value = { names: allTopics ? [] : [...names, ...ofOthers], topicIds: [], allTopics, allowAutoCreation: false };
    const { topics } = await this.#cluster.call("metadata", { case: "metadata", value }, { signal });
    signal.throwIfAborted();
    const partitionTotal = topics.reduce((sum, { partitions }) => sum + partitions.length, 0);
    this.pollIntervalMs = Math.max(MIN_POLL_MS, partitionTotal * POLL_MS_PER_PARTITION);
    const others = new Set(ofOthers);
    const found = new Map<string, { id: Uuid; partitionCount: number }>();
    for (const { name, topicId, errorCode, errorMessage, partitions } of topics) {
      if (allTopics && !others.has(name) && !this.isOwn(name)) continue;
      const error = errorName(errorCode);
      const known = this.snapshot.get(name);
      if (errorCode === 0) found.set(name, { id: uuidFromBytes(topicId), partitionCount: partitions.length });
      else if (error === "UNKNOWN_TOPIC_OR_PARTITION") continue;
      else if (errors[error].retriable) {
        if (known !== undefined) found.set(name, known);
      } else if (!others.has(name)) throw new ProtocolError(error, errorMessage);
      else {
        const what = `this consumer leads group "${this.#settings.group}", but cannot assign a topic of another member (${error})`;
        this.#cluster.warnOnce({ group: this.#settings.group, topic: name }, what);
      }
    }
    return found;
  }
}
