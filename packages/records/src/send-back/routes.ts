import type { Ottla } from "@ottla/client";
import { findTopicReaders, type TopicReaders } from "@ottla/client/internal";
import { ProtocolError } from "@ottla/protocol";
import type { DeadLetter } from "./dead-letter.ts";
import { describeTopic, senderIdOf } from "./memory.ts";

const MAX_NAMED_GROUPS = 20;

/** How the dead letters of one group go back to one topic. */
export interface Route {
  /** The only group that gets them; null if every group does. */
  readonly onlyFor: string | null;
  readonly topicId: string;
  readonly partitionCount: number;
  /** The harm that sending them may do, in whole sentences. */
  readonly risks: readonly string[];
}

/** Decides who gets a dead letter that is sent back, and finds out whom else it could harm. */
export class Routes {
  readonly #ottla: Ottla;
  readonly #signal: AbortSignal;
  readonly #routes = new Map<string, Route>();
  #readers: TopicReaders | null = null;

  constructor(ottla: Ottla, signal: AbortSignal) {
    this.#ottla = ottla;
    this.#signal = signal;
  }

  /** The risks of all routes so far. */
  get risks(): string[] {
    return [...new Set([...this.#routes.values()].flatMap(({ risks }) => risks))];
  }

  async of({ topic, group }: DeadLetter): Promise<Route> {
    const key = JSON.stringify([topic, group]);
    const route = this.#routes.get(key) ?? (await this.#find(topic, group));
    this.#routes.set(key, route);
    return route;
  }

  async #find(topic: string, group: string | null): Promise<Route> {
    const signal = this.#signal;
    const { id: topicId, partitions } = await describeTopic(this.#ottla, topic, signal);
    const readers = (this.#readers ??= await findTopicReaders(this.#ottla.context.cluster, { signal }));
    const others = readers.of(topic).filter((reader) => reader.group !== group && reader.group !== senderIdOf(topic));
    const risks: string[] = [];
    const policy = await cleanupPolicyOf(this.#ottla, topic, signal);
    // Compaction may keep only the copy. A group that skipped it would then have no value for the key at all.
    if (policy === null || policy.includes("compact")) {
      const fact = policy === null ? "may be compacted (you lack the permission DescribeConfigs to find out)" : "is compacted";
      risks.push(`Topic "${topic}" ${fact}, so a dead letter would replace any newer value of its key, for every group.`);
    }
    // A record for a group that was deleted or renamed would reach nobody.
    const isListed = group !== null && readers.groups.has(group);
    const isHidden = group !== null && !isListed && (await this.#isHidden(group));
    const onlyFor = risks.length === 0 && (isListed || isHidden) ? group : null;
    const repeating = others.filter(({ skips }) => onlyFor === null || !skips).map((reader) => `"${reader.group}"`);
    if (repeating.length > 0) {
      const more = repeating.length > MAX_NAMED_GROUPS ? ` and ${repeating.length - MAX_NAMED_GROUPS} more` : "";
      const names = repeating.slice(0, MAX_NAMED_GROUPS).join(", ") + more;
      const why =
        onlyFor !== null
          ? " They are not known to skip a record that is sent back to another group. A consumer group shows that once a current Ottla client has committed in each of its partitions; a share group needs Ottla's brokers, upgraded and reached over gRPC."
          : risks.length > 0
            ? ""
            : ` The dead letters name ${group === null ? "no group" : `group "${group}", which does not exist`}, so they would go to every group.`;
      risks.push(`These other groups may process the records of "${topic}" a second time: ${names}.${why}`);
    } else if (group !== null && !isListed && !isHidden)
      risks.push(
        `The dead letters name group "${group}", which does not exist. If it starts over, as after a reset, it reads the originals in "${topic}" anyway, and would process them twice.`,
      );
    // Only an ACL for all groups covers the name "*".
    if (isHidden || (await this.#isHidden("*")))
      risks.push("Groups that you cannot see may process the records a second time: you lack the permission Describe on all groups.");
    return { onlyFor, topicId, partitionCount: partitions.length, risks };
  }

  /** Whether the user may not describe a group, so that the list of groups leaves it out without an error. */
  async #isHidden(group: string): Promise<boolean> {
    try {
      await this.#ottla.admin().fetchGroupOffsets(group, [], { signal: this.#signal });
      return false;
    } catch (error) {
      if (error instanceof ProtocolError && error.error === "GROUP_AUTHORIZATION_FAILED") return true;
      throw error;
    }
  }
}

/** @returns null if the user may not read it */
export async function cleanupPolicyOf(ottla: Ottla, topic: string, signal: AbortSignal): Promise<string | null> {
  try {
    const [described] = await ottla.admin().describeConfigs([{ topic }], { names: ["cleanup.policy"], signal });
    return described?.configs.find(({ name }) => name === "cleanup.policy")?.value ?? null;
  } catch (error) {
    if (error instanceof ProtocolError && error.error === "TOPIC_AUTHORIZATION_FAILED") return null;
    throw error;
  }
}
