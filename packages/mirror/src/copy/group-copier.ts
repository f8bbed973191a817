import { errorOfResponse } from "@ottla/client/internal";
import { pb, ProtocolError } from "@ottla/protocol";
import { forEachConcurrently } from "@ottla/runtime";
import type { GroupPair } from "../groups.ts";
import { copyShareGroup } from "../share-groups/copy.ts";
import { keyOfResponse, type Side } from "../side.ts";

const CONCURRENCY = 8;

/** Copies a group's offsets once the records before them are copied (M3 in docs/internals/invariants.md). */
export class GroupCopier {
  readonly #target: Side;
  /**
   * By group and partition, the oldest committed offset that the copy has not reached yet. It is copied once the copy gets there. The
   * latest offset of a busy group may always be ahead of the copy, so if we copied only that one, a failover would find no offset.
   */
  #waiting = new Map<string, pb.FetchedOffset>();

  constructor(target: Side) {
    this.#target = target;
  }

  /**
   * @param copiedEnds the end offset of each partition's copy, by `keyOf`
   * @returns the failures, as sentences
   */
  async copy(groups: readonly GroupPair[], copiedEnds: ReadonlyMap<string, number>): Promise<string[]> {
    const isCopied = (each: pb.FetchedOffset): boolean => each.offset <= (copiedEnds.get(keyOfResponse(each)) ?? -1);
    const waiting = new Map<string, pb.FetchedOffset>();
    const failures: string[] = [];
    await forEachConcurrently(groups, CONCURRENCY, async ({ group, missing, present, share }) => {
      const seenCommitTimeMs = present.reduce((latest, { commitTimeMs }) => Math.max(latest, commitTimeMs), 0);
      const presentOffsets = new Map(present.map((each) => [keyOfResponse(each), each.offset]));
      const due = missing.flatMap((latest) => {
        if (isCopied(latest)) return latest;
        const key = `${keyOfResponse(latest)} ${group}`;
        const earlier = this.#waiting.get(key) ?? latest;
        waiting.set(key, isCopied(earlier) ? latest : earlier);
        // Another mirror may have copied a later offset, which must not be replaced.
        return isCopied(earlier) && earlier.offset > (presentOffsets.get(keyOfResponse(latest)) ?? -1) ? earlier : [];
      });
      try {
        if (share !== undefined) await copyShareGroup(this.#target, group, share, copiedEnds);
        if (due.length > 0) await this.#commit(group, due, { seenCommitTimeMs });
      } catch (error) {
        if (!(error instanceof ProtocolError)) throw error;
        const isOvertaken = error.error === "UNKNOWN_MEMBER_ID" || error.error === "NON_EMPTY_GROUP";
        if (!isOvertaken) failures.push(`Cannot copy the offsets of group "${group}": ${error.message}`);
      }
    });
    this.#waiting = waiting;
    return failures;
  }

  async #commit(group: string, offsets: pb.FetchedOffset[], copy: pb.OffsetCopy): Promise<void> {
    const { cluster, limits } = this.#target;
    const value = pb.CommitOffsetsCall.create({ group, offsets, copy });
    const outcomes = await cluster.call("commitOffsets", { case: "commitOffsets", value }, limits);
    for (const outcome of outcomes.offsets) if (outcome.errorCode !== 0) throw errorOfResponse(outcome);
  }
}
