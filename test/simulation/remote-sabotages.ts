import type { Edit } from "../support/edited-source.ts";

const BARRIER = "packages/controller/src/backup/barrier.ts";
const TIERED_LEADER = "packages/broker/src/tiered/tiered-leader.ts";
const COLLECTION = "packages/remote/src/collect.ts";
const DELETE_RECORDS = "packages/broker/src/partition/cleanup/delete-records.ts";

/** Edits that each remove one safety check from backup or tiering. They are noticed only in runs with an object store. */
export const remoteSabotages = {
  /** A leader cuts its logs some time after the barrier, when it has written markers that were decided later. */
  "cut-after-later-markers": [
    {
      file: "packages/broker/src/membership/membership.ts",
      intact: "this.#options.onRolesTaken(change);",
      broken: "this.#options.host.clock.after(200, () => this.#options.onRolesTaken());",
    },
  ],
  /** A leader cuts again when its epoch has changed since the barrier, and the controller accepts that. */
  "accept-a-cut-of-another-epoch": [
    {
      file: "packages/broker/src/remote/cuts.ts",
      intact: "if (deposed !== undefined) this.giveUp(",
      broken: "if (deposed !== undefined) Object.assign(this, { barrier: -1 }).end(",
    },
    { file: BARRIER, intact: "cut?.leaderEpoch !== partition.leaderEpoch", broken: "cut === undefined" },
    { file: BARRIER, intact: "this.awaits(leader, before.value)", broken: "(after === null)" },
  ],
  /** A restore aborts the transactions whose commit markers were not written at the cut. */
  "abort-owed-commits": [{ file: "packages/remote/src/outcomes.ts", intact: "markers?.committed !== true", broken: "true" }],
  /** DeleteRecords does not wait for the upload of a cut, and the upload leaves out what is gone. */
  "no-hold-on-deletion": [
    { file: DELETE_RECORDS, intact: "await environment.backup.release(leader, offset, timeoutMs);", broken: "" },
    {
      file: "packages/broker/src/remote/partition-upload.ts",
      intact: "from < Math.min(log.startOffset, leader.replica.startOffset)",
      broken: "false",
    },
  ],
  /** Compaction removes records that a cut needs. */
  "no-hold-on-compaction": [
    {
      file: "packages/broker/src/partition/cleanup/compaction.ts",
      intact: "environment.backup?.compactableTo(replica, leader)",
      broken: "undefined",
    },
  ],
  /** Local retention deletes records whose upload is not committed. */
  "delete-before-the-commit": [{ file: TIERED_LEADER, intact: "Math.min(upload.stableOffset, ", broken: "Math.min(" }],
  /** Local retention deletes records of open transactions. */
  "tier-above-the-stable-offset": [
    { file: TIERED_LEADER, intact: "Math.min(upload.stableOffset, ", broken: "Math.min(upload.endOffset, " },
  ],
  /** The controllers commit the upload of a former leader. */
  "commit-without-the-leader-epoch": [
    {
      file: "packages/controller/src/backup/change-remote-logs.ts",
      intact: "leader !== nodeId || leaderEpoch !== change.leaderEpoch",
      broken: "false",
    },
  ],
  /** Extents lack their aborted transactions. */
  "drop-the-aborted-list": [
    {
      file: "packages/remote/src/describe-extent.ts",
      intact: "aborted.push({ producerId, firstOffset, endOffset: header.baseOffset });",
      broken: "",
    },
  ],
  /** Objects of one generation get the same name. */
  "reuse-object-names": [{ file: "packages/remote/src/keys.ts", intact: "uuidFromBytes(random.uuid())", broken: '"0".repeat(32)' }],
  /** Collection removes shared objects that the oldest restore point needs. */
  "collect-needed-packs": [{ file: COLLECTION, intact: "if (shared.has(key)) return true;", broken: "" }],
  /** Collection removes objects that were uploaded after the oldest restore point. */
  "collect-newer-objects": [{ file: COLLECTION, intact: "parsed.generation < barrier && ", broken: "" }],
  /** Collection keeps all shared objects. */
  "keep-orphans": [
    { file: COLLECTION, intact: "sweep(store, PACKS, isGarbage, signal)", broken: "sweep(store, PACKS, () => false, signal)" },
  ],
  /** No leader renews its remote log, so deleted records stay in the store. */
  "no-renewal": [{ file: "packages/broker/src/remote/renewals.ts", intact: "floor === 0", broken: "true" }],
  /** Every barrier gets a restore point. */
  "upload-while-idle": [
    {
      file: "packages/controller/src/backup/coordinator.ts",
      intact: "sameDigest(fingerprint, backupOf(state).fingerprint)",
      broken: "false",
    },
  ],
} satisfies Record<string, readonly Edit[]>;

export const REMOTE_SABOTAGES = Object.keys(remoteSabotages) as (keyof typeof remoteSabotages)[];
