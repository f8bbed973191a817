import type { Admin, GroupMember } from "@ottla/client";
import { addressFromClientId } from "../query-address.ts";
import type { StageTopic } from "./local-part.ts";
import { RefusedError } from "./wire.ts";

/** A process of the program that owns partitions and listens for queries. */
export interface Owner {
  /** As `host:port`. */
  readonly address: string;
  /** The partitions that the process owns of the topic that was looked up. */
  readonly partitions: ReadonlySet<number>;
}

/**
 * Finds which process owns a partition of a streams program, by describing its consumer group: the description has each member's
 * assignment, and the member's client id contains the address where it listens.
 */
export class PartitionOwners {
  readonly #admin: Admin;
  /** The program's id, which is the name of its consumer group. */
  readonly #program: string;
  /** The latest description of the group; null if it has to be fetched. */
  #group: ReturnType<Admin["describeGroups"]> | null = null;
  /** The members of the latest description that had assignments. */
  #lastOwners: readonly GroupMember[] = [];

  constructor(admin: Admin, program: string) {
    this.#admin = admin;
    this.#program = program;
  }

  /** Finds the process that has a partition of a stage (a sub-topology in Kafka Streams).
   * @param topics the topics that the stage reads. The partitions with the same number in all of them belong to one process
   * @throws RefusedError if the process does not listen; Error if no process has the partition */
  async find(topics: readonly StageTopic[], partition: number, signal: AbortSignal): Promise<Owner> {
    const topic = topics.find(({ partitions: partitionCount }) => partition < partitionCount)?.name;
    this.#group ??= this.#admin.describeGroups([this.#program], { signal });
    const members = (await this.#group).flatMap((group) => group.members);
    // Kafka describes a group without assignments while it rebalances, but most tasks stay where they are.
    if (members.some(({ assigned }) => assigned.length > 0)) this.#lastOwners = members;
    const present = this.#lastOwners.filter(({ memberId }) => members.some((member) => member.memberId === memberId));
    const owner = present.find(({ assigned }) => assigned.some((each) => each.topic === topic && each.partition === partition));
    if (owner === undefined) throw new Error("no process owns the partition at present");
    const address = addressFromClientId(owner.clientId);
    if (address === null)
      throw new RefusedError(`the process on ${owner.clientHost} does not listen: start it with the option listen, too`);
    return { address, partitions: new Set(owner.assigned.flatMap((each) => (each.topic === topic ? [each.partition] : []))) };
  }

  /** Discards the cached group description. Called when a result of {@link find} has proved stale. */
  forget(): void {
    this.#group = null;
  }
}
