// Writes the progress of share groups to the target, never beyond the records that it has (M5).
import { errorOfResponse } from "@ottla/client/internal";
import { type pb, ProtocolError } from "@ottla/protocol";
import { splitBySize } from "@ottla/runtime";
import { keyOfResponse, type Offsets, type Side } from "../side.ts";
import { cutAt, isSameProgress, type Progress, readProgress, RUNS_PER_REQUEST } from "./progress.ts";

/** The size of a record without its runs and its group id, and of the largest run. */
const RECORD_BYTES = 60;
const RUN_BYTES = 20;

/** What the target should have and does not. */
export interface ShareChanges {
  readonly partitions: readonly { readonly wanted: Progress; readonly present: Progress | undefined }[];
  readonly settings: readonly (readonly [name: string, value: string])[];
}

/** @param changes or why they are unknown
 * @param copiedEnds by partition; negative while a copy is being checked
 * @throws ProtocolError */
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
    const cut = cutAt(wanted, Math.max(0, end));
    // Another mirror may have come further.
    const isOvertaken =
      cut !== wanted && present !== undefined && present.endOffset > cut.endOffset && present.endOffset <= wanted.endOffset;
    return isOvertaken || isSameProgress(cut, present) ? [] : { ...cut, seenReset: present?.reset ?? 0 };
  });
  // The settings first, since the progress creates the group. One that is rejected must not hold up anything else.
  const settings = await Promise.allSettled(
    changes.settings.map(([name, value]) => target.admin.alterGroupConfigs(group, { [name]: value }, target.limits)),
  );
  await write(target, group, copies);
  for (const outcome of settings) if (outcome.status === "rejected") throw outcome.reason;
}

/** Call this before a failover. If the target has lost copied records, new jobs get their offsets, and would count as finished. */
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
      // The mirror has not copied a group that its user may not use.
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
