import { encodeShareBlock, OFFSETS_PER_SHARE_BLOCK, type pb, shareMembersFromLevel16, uuidToBytes } from "@ottla/protocol";
import { groupConfig } from "@ottla/settings";
import type { Partition } from "../../partition/partition.ts";
import { Deliveries } from "../jobs/deliveries.ts";
import type { ShareComponents, ShareSource } from "../share-components.ts";
import { firstOffset, restoreDeliveries } from "./starting-point.ts";

const RESET_CHECK_TIMEOUT_MS = 5_000;

/** The state of a share group in a partition, as a leader has loaded it. */
export interface LoadedState {
  readonly source: ShareSource;
  readonly deliveries: Deliveries;
  readonly stored: StoredProgress;
  /**
   * The end of the progress that an earlier leader stored, and the members that may hold its locks. Null if this state does not continue an
   * earlier leader's, as after a reset.
   */
  readonly inherited: { readonly end: number; readonly members: pb.ShareMemberList | undefined } | null;
}

/** Loads a group's progress from the controllers. A group without progress starts where share.auto.offset.reset says.
 * @throws ProtocolError of the controllers, or because this broker does not lead the partition */
export async function loadState(components: ShareComponents, group: string, partition: Partition, timeoutMs: number): Promise<LoadedState> {
  const { epoch: leaderEpoch } = partition.requireLeader();
  const place = { group, topicId: uuidToBytes(partition.topicId), partition: partition.index };
  const read = await components.controllerLink.command("readShareProgress", { ...place, leaderEpoch }, timeoutMs);
  const { progress, blocks, configs, reclaiming: members = shareMembersFromLevel16(read.reclaimingMembers) } = read;
  const overrides = new Map(configs.flatMap(({ name, value }) => (value === undefined ? [] : [[name, value] as const])));
  const { shareIsolationLevel: isolation, shareOrder, shareAutoOffsetReset } = groupConfig(components.config, overrides);
  const source = { partition, isolation, keepsOrder: shareOrder === "key" };
  // An end of -1 means that the group's offsets were deleted, so it starts like a new group.
  const hasBegun = progress !== undefined && progress.end >= 0;
  const deliveries = hasBegun
    ? await restoreDeliveries(components, source, progress, blocks)
    : new Deliveries(await firstOffset(components, source, shareAutoOffsetReset));
  const { reset = 0, write = 0 } = progress ?? {};
  // The first write must include the start offset. Otherwise a group that starts at the end of the log would start at a later end after a
  // change of the leader, and miss records.
  if (!hasBegun || write === 0) deliveries.unreported.addStartOffset();
  const isOwnEpoch = progress?.leaderEpoch === leaderEpoch;
  // In a new epoch, the next write gets the number 1 if the group has no write yet, and otherwise 2 (see `WriteFence.write`).
  const stored = new StoredProgress(components, place, { leaderEpoch, reset, write: isOwnEpoch ? write : Math.min(write, 1) }, deliveries);
  return { source, deliveries, stored, inherited: hasBegun && write > 0 && !isOwnEpoch ? { end: progress.end, members } : null };
}

type Place = Pick<pb.ShareProgressRecord, "group" | "topicId" | "partition">;

/** The numbers by which the controllers recognize a write that is late or comes from a previous leader. */
interface WriteFence {
  readonly leaderEpoch: number;
  /** How many times an administrator has reset the group's offsets. */
  readonly reset: number;
  /**
   * The sequence number of this leader's last write. The first write after a group was created or reset has the number 1. If the
   * controllers have no write of the group yet and get a higher number, that write belongs to a deleted group of the same name, and they
   * reject it.
   */
  write: number;
}

/** Turns the changes of a group's {@link Deliveries} into writes for the controllers, and knows whether their copy is up to date. */
export class StoredProgress {
  readonly fence: WriteFence;
  readonly #components: ShareComponents;
  readonly #place: Place;
  readonly #deliveries: Deliveries;
  #isWriting = false;

  constructor(components: ShareComponents, place: Place, fence: WriteFence, deliveries: Deliveries) {
    this.fence = fence;
    this.#components = components;
    this.#place = place;
    this.#deliveries = deliveries;
  }

  /** Whether there are changes that the controllers have not confirmed. */
  get isBehind(): boolean {
    return this.#isWriting || this.#deliveries.unreported.hasAny;
  }

  /** Whether jobs that are done block their keys until the next write is committed. */
  get isWriteUrgent(): boolean {
    return this.#deliveries.hasBlockedKeys && this.#deliveries.unreported.hasAny;
  }

  /** Returns the changes since the last call; null if there are none. */
  takeChange(): pb.ShareProgressChange | null {
    const changes = this.#deliveries.takeChanges();
    if (changes === null) return null;
    this.#isWriting = true;
    this.fence.write++;
    const { metadataVersion } = this.#components.image;
    return {
      progress: { ...this.#place, ...this.fence, end: changes.end, origin: undefined },
      blocks: Array.from(changes.blocks, ([block, runs]) => ({ ...this.#place, ...encodeShareBlock(block, runs, metadataVersion) })),
    };
  }

  /** Call this when the controllers have committed the last result of {@link takeChange}.
   * @returns whether a job has become available */
  onCommitted(): boolean {
    this.#isWriting = false;
    return this.#deliveries.onChangesCommitted();
  }

  /** Call this when a write has failed and may not have reached the controllers. The next change includes its blocks again. */
  onFailed({ blocks }: pb.ShareProgressChange): void {
    this.#isWriting = false;
    for (const { block } of blocks) this.#deliveries.unreported.addBlockOf(block * OFFSETS_PER_SHARE_BLOCK);
  }

  /** Asks the controllers whether the group was reset or deleted since it was loaded.
   * @throws ProtocolError of the controllers */
  async wasResetOrDeleted(): Promise<boolean> {
    const { leaderEpoch, reset } = this.fence;
    const { controllerLink } = this.#components;
    const { progress } = await controllerLink.command("readShareProgress", { ...this.#place, leaderEpoch }, RESET_CHECK_TIMEOUT_MS);
    // No stored write means that the group was deleted, because at least one write was stored by the time its state was loaded.
    return progress?.reset !== reset || progress.write === 0;
  }
}
