import { kafka, pb, uuidFromBytes } from "@ottla/protocol";
import { Violation } from "./violation.ts";

/** The group of the simulated workers. */
export const WORKER_GROUP = "workers";

interface Member {
  readonly clientId: string;
  /**
   * The partitions that it owns, each as `topicId-partition` (called `log` here), including those whose revocation it has not confirmed
   * yet.
   */
  readonly held: ReadonlySet<string>;
}

/**
 * Checks the group of the simulated workers: a partition has one owner at a time (G2 of docs/internals/invariants.md), and the owners get
 * all of its records without gaps (G3).
 */
export class GroupOwnership {
  readonly #members = new Map<string, Member>();
  /** For each log, the offset after the last record that a member got. */
  readonly #next = new Map<string, number>();

  readonly #topicNames: ReadonlyMap<string, string>;

  /** @param topicNames by topic id */
  constructor(topicNames: ReadonlyMap<string, string>) {
    this.#topicNames = topicNames;
  }

  /** How many partitions each member has. */
  get partitionCounts(): number[] {
    return Array.from(this.#members.values(), ({ held }) => held.size);
  }

  /** The offset after the last record that a member got. */
  nextOffset(log: string): number {
    return this.#next.get(log) ?? 0;
  }

  /** Applies a metadata record that the controllers have committed. */
  replay({ record }: pb.MetadataRecord): void {
    if (record.case === undefined || !("group" in record.value) || record.value.group !== WORKER_GROUP) return;
    if (record.case === "removeGroup") this.#members.clear();
    if (record.case === "removeGroupMember") this.#members.delete(record.value.memberId);
    if (record.case === "groupMember") this.#updateMember(record.value);
    // The assignments of a classic group are written one by one, and are complete when it becomes stable.
    if (record.case === "group" && record.value.type === pb.GroupType.CLASSIC && record.value.phase === pb.GroupRecord_Phase.STABLE)
      for (const memberId of this.#members.keys()) this.#checkSoleOwner(memberId);
    if (record.case === "groupOffsets")
      for (const [at, partition] of record.value.partitions.entries())
        this.#checkCommit({ topicId: record.value.topicId, partition, offset: record.value.offsets[at] ?? 0 });
  }

  /** Called when a member gets records.
   * @param mayHaveGaps whether records may be missing, because all copies of them were lost
   * @throws Violation G2 if the member does not own the partition, G3 if no member got the records that precede these */
  onDelivered(clientId: string, log: string, fromOffset: number, untilOffset: number, mayHaveGaps: boolean): void {
    const members = [...this.#members.values()].filter((each) => each.clientId === clientId);
    // A member whose session has timed out may still get records that it had fetched before. Its commits are refused.
    if (members.length > 0 && !members.some(({ held }) => held.has(log)))
      throw new Violation("G2", `${clientId} got records of ${log}, which it does not own`);
    const next = this.nextOffset(log);
    if (fromOffset > next && !mayHaveGaps)
      throw new Violation(
        "G3",
        `${clientId} got ${log} from offset ${fromOffset} on, but no member got offsets ${next} to ${fromOffset - 1}`,
      );
    this.#next.set(log, Math.max(next, untilOffset));
  }

  #updateMember(record: pb.GroupMemberRecord): void {
    const { memberId, clientId, consumer } = record;
    if (consumer === undefined) return void this.#members.set(memberId, { clientId, held: this.#heldByClassicMember(record) });
    const held = new Set<string>();
    for (const { topicId, partitions } of [...consumer.assigned, ...consumer.revoking])
      for (const partition of partitions) held.add(`${uuidFromBytes(topicId)}-${partition}`);
    this.#members.set(memberId, { clientId, held });
    this.#checkSoleOwner(memberId);
  }

  /** A cooperative member keeps the partitions with which it has joined until it joins without them, whatever it is assigned. */
  #heldByClassicMember({ assignment, protocols: [protocol] }: pb.GroupMemberRecord): Set<string> {
    const assigned = kafka.decodeAssignment(assignment)?.assignedPartitions ?? [];
    const owned = (protocol && kafka.decodeSubscription(protocol.metadata))?.ownedPartitions ?? [];
    const ids = new Map(Array.from(this.#topicNames, ([id, name]) => [name, id]));
    return new Set(
      [...assigned, ...owned].flatMap(({ name, partitions }) => partitions.map((partition) => `${ids.get(name)}-${partition}`)),
    );
  }

  #checkSoleOwner(memberId: string): void {
    const member = this.#members.get(memberId);
    for (const [otherId, other] of this.#members)
      for (const log of member?.held ?? [])
        if (otherId !== memberId && other.held.has(log))
          throw new Violation("G2", `${log} belongs to ${member?.clientId} and to ${other.clientId}`);
  }

  #checkCommit({ topicId, partition, offset }: Pick<pb.OffsetRecord, "topicId" | "partition" | "offset">): void {
    const log = `${uuidFromBytes(topicId)}-${partition}`;
    if (offset > this.nextOffset(log))
      throw new Violation("G3", `offset ${offset} of ${log} is committed, but no member got offset ${this.nextOffset(log)}`);
  }
}
