import type { ConfigEntry, Ottla } from "@ottla/client";
import { DEAD_LETTER_TOPIC_CONFIGS, ProtocolError, RECLAIMING_MEMBER_PREFIX, sentBackTopic } from "@ottla/protocol";
import { type Advice, advice, option } from "../advice.ts";
import { findTopic } from "../find-topic.ts";
import type { DeadLetter } from "./dead-letter.ts";

/** The topic to which the dead letters of one group and original topic are written. */
export interface Destination {
  readonly topic: string;
  readonly topicId: string;
  readonly partitionCount: number;
  /** The only group that reads it; null for the original topic. */
  readonly group: string | null;
  /** How long the original topic keeps its records; Infinity if it does so forever, or the user may not know. */
  readonly retentionMs: number;
}

/** Why dead letters cannot go back. */
export interface Obstacle {
  readonly reason: Advice | string;
}

export interface DestinationOptions {
  /** Writes to the original topics, so that every group gets the records. */
  readonly allGroups?: boolean;
  /** With `allGroups`, also writes to a compacted topic. */
  readonly force?: boolean;
  readonly signal: AbortSignal;
}

/** Decides where dead letters go, and creates the topics of their groups. */
export class Destinations {
  readonly #ottla: Ottla;
  readonly #options: DestinationOptions;
  readonly #found = new Map<string, Destination | Obstacle>();

  constructor(ottla: Ottla, options: DestinationOptions) {
    this.#ottla = ottla;
    this.#options = options;
  }

  async of(letter: DeadLetter): Promise<Destination | Obstacle> {
    const found = this.#found.get(keyOf(letter)) ?? (await this.#find(letter).catch(obstacleOf));
    this.#found.set(keyOf(letter), found);
    return found;
  }

  /** Remembers that the destination of this dead letter rejects all writes, so that later ones for it are not tried. */
  block(letter: DeadLetter, obstacle: Obstacle): void {
    this.#found.set(keyOf(letter), obstacle);
  }

  async #find({ topic, group, writer }: DeadLetter): Promise<Destination | Obstacle> {
    const { allGroups, force, signal } = this.#options;
    const admin = this.#ottla.admin();
    const original = await findTopic(admin, topic, signal);
    if (original === null) return { reason: `Their topic "${topic}" does not exist` };
    const configs = await configsOf(this.#ottla, topic, signal);
    const retention = configs?.get("retention.ms");
    const policy = configs?.get("cleanup.policy")?.value;
    const retentionMs = Number(retention?.value ?? -1) >= 0 && policy !== "compact" ? Number(retention?.value) : Infinity;
    const partitions = original.partitions.length;
    if (allGroups) {
      if (force || policy?.includes("compact") === false)
        return { topic, topicId: original.id, partitionCount: partitions, group: null, retentionMs };
      const fact = configs === null ? "may be compacted (you lack the permission DescribeConfigs to find out)" : "is compacted";
      return {
        reason: advice`Topic "${topic}" ${fact}, so they would replace newer values of their keys. To accept that, use ${option("force")}`,
      };
    }
    const why = await this.#whyNoReader(group, writer);
    if (why !== null || group === null)
      return { reason: advice`${why ?? ""}. To write them to "${topic}", where every group gets them, use ${option("all-groups")}` };
    const name = sentBackTopic(group, topic);
    this.#ottla.neverAutoCreate(name);
    const { "max.message.bytes": maxBytes = "" } = DEAD_LETTER_TOPIC_CONFIGS;
    // A copy waits for its group for as long as it would in the original topic.
    const settings = {
      "cleanup.policy": "delete",
      "max.message.bytes": maxBytes,
      ...(retention?.source === "topic" && { "retention.ms": String(retention.value) }),
    };
    const existing = await findTopic(admin, name, signal);
    const { id, partitions: count } =
      existing === null
        ? await admin.createTopic({ name, partitions, configs: settings }, { ifNotExists: true, signal })
        : { id: existing.id, partitions: existing.partitions.length };
    return { topic: name, topicId: id, partitionCount: count, group, retentionMs };
  }

  /** @returns null if the group can be expected to read a topic of its own */
  async #whyNoReader(group: string | null, writer: DeadLetter["writer"]): Promise<string | null> {
    if (writer !== "ottla" && writer !== "broker") return "They come from another Kafka client, which reads only the topics that it names";
    if (group === null) return "They name no group";
    const admin = this.#ottla.admin();
    const { signal } = this.#options;
    try {
      // Unlike the list of groups, this fails for a group that the user may not see.
      await admin.fetchGroupOffsets(group, [], { signal });
    } catch (error) {
      if (error instanceof ProtocolError && error.error === "GROUP_AUTHORIZATION_FAILED") return null;
      throw error;
    }
    if (!(await admin.listGroups({ signal })).some((each) => each.group === group)) return `Their group "${group}" does not exist`;
    if (writer === "ottla") return null;
    const [described] = await admin.describeGroups([group], { signal });
    if (described?.members.some(({ memberId }) => memberId.startsWith(RECLAIMING_MEMBER_PREFIX))) return null;
    return `Only workers of Ottla's client read dead letters that are sent to their group, and none is running in "${group}"`;
  }
}

function keyOf({ topic, group, writer }: DeadLetter): string {
  return JSON.stringify([topic, group, writer]);
}

/** Turns a permanent error of the cluster into the reason why dead letters stay behind, and throws any other error. */
function obstacleOf(error: unknown): Obstacle {
  if (error instanceof ProtocolError && !error.retriable) return { reason: error.message };
  throw error;
}

/** @returns null if the user may not read them */
export async function configsOf(ottla: Ottla, topic: string, signal: AbortSignal): Promise<Map<string, ConfigEntry> | null> {
  try {
    const [described] = await ottla.admin().describeConfigs([{ topic }], { names: ["cleanup.policy", "retention.ms"], signal });
    return new Map(described?.configs.map((entry) => [entry.name, entry]));
  } catch (error) {
    if (error instanceof ProtocolError && error.error === "TOPIC_AUTHORIZATION_FAILED") return null;
    throw error;
  }
}
