// Writes the progress of share groups to the target, never beyond the records that the target has (M5 in docs/internals/invariants.md).
import { errorOfResponse } from "@ottla/client/internal";
import { type pb, ProtocolError } from "@ottla/protocol";
import { splitBySize } from "@ottla/runtime";
import { keyOfResponse, type Offsets, type Side } from "../side.ts";
import { cutAt, isSameProgress, type Progress, readProgress, RUNS_PER_REQUEST } from "./progress.ts";

/**
 * Estimated sizes in the metadata log. A progress record lists "runs", which are ranges of consecutive unfinished jobs. RECORD_BYTES is the
 * size of a record without its group id and its runs, and RUN_BYTES is the most that one run adds.
 */
const RECORD_BYTES = 60;
const RUN_BYTES = 20;

/** The progress and the settings of a share group that the target still lacks. */
export interface ShareChanges {
  readonly partitions: readonly { readonly wanted: Progress; readonly present: Progress | undefined }[];
  readonly settings: readonly (readonly [name: string, value: string])[];
}

/**
 * @param changes what to copy, or the error that prevented the comparison
 * @param copiedEnds the end offset of each partition's copy. A partition whose end is not known is absent, and its progress is not copied.
 * @throws ProtocolError
 */
export async function copyShareGroup(
  target: Side,
  group: string,
  changes: ShareChanges | ProtocolError,
  copiedEnds: ReadonlyMap<string, number>,
): Promise<void> {
  if (changes instanceof ProtocolError) throw changes;
  const copies = changes.partitions.flatMap(({ wanted, present }) => {
    const end = copiedEnds.get(keyOfResponse(wanted));
    if (end === undefined) return [];
    const cut = cutAt(wanted, end);
    // Another mirror may have copied later progress, which must not be replaced.
    const isOvertaken =
      cut !== wanted && present !== undefined && present.endOffset > cut.endOffset && present.endOffset <= wanted.endOffset;
    return isOvertaken || isSameProgress(cut, present) ? [] : { ...cut, seenReset: present?.reset ?? 0 };
  });
  // The settings go first, because writing the progress creates the group. A rejected setting must not keep the others or the progress from
  // being copied, so its error is thrown last.
  const settings = await Promise.allSettled(
    changes.settings.map(([name, value]) => target.admin.alterGroupConfigs(group, { [name]: value }, target.limits)),
  );
  await write(target, group, copies);
  for (const outcome of settings) if (outcome.status === "rejected") throw outcome.reason;
}

/**
 * Cuts copied progress at the target's end offsets. Call this before a failover: if the target has lost copied records, new jobs get the
 * offsets of those records, and would count as finished.
 */
export async function cutCopiedProgress(target: Side, ends: Offsets): Promise<void> {
  const endOf = (partition: pb.TopicPartition): number => {
    const end = ends.get(keyOfResponse(partition));
    return typeof end === "number" ? end : Infinity;
  };
  for (const { group, type, members } of await target.admin.listGroups(target.limits)) {
    if (type !== "share" || members !== 0) continue;
    try {
      const { partitions } = await readProgress(target, group, (each) => each.stored?.own === false && each.endOffset > endOf(each));
      await write(
        target,
        group,
        Array.from(partitions.values(), (each) => ({ ...cutAt(each, endOf(each)), seenReset: each.reset })),
      );
    } catch (error) {
      // If this user may not access the group, the mirror cannot have copied it, so there is nothing to cut.
      if (!(error instanceof ProtocolError) || error.error !== "GROUP_AUTHORIZATION_FAILED") throw error;
    }
  }
}

async function write({ cluster, limits }: Side, group: string, all: readonly pb.ShareProgressCopy[]): Promise<void> {
  const recordBytes = RECORD_BYTES + group.length;
  const bytesOf = ({ blocks }: pb.ShareProgressCopy): number =>
    blocks.reduce((sum, { starts }) => sum + recordBytes + starts.length * RUN_BYTES, recordBytes);
  for (const copies of splitBySize(all, RUNS_PER_REQUEST * RUN_BYTES, bytesOf)) {
    const value = { group, partitions: [], copies };
    const { partitions } = await cluster.call("alterShareOffsets", { case: "alterShareOffsets", value }, limits);
    for (const outcome of partitions) if (outcome.errorCode !== 0) throw errorOfResponse(outcome);
  }
}
