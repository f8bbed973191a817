import type { Edit } from "../support/edited-source.ts";

const CLAIM = "packages/controller/src/backup/store-claim.ts";
const COLLECTOR = "packages/controller/src/backup/collector.ts";
const MEND = "packages/remote/src/mend.ts";

/** Edits that each remove one safety check against accidents and operators' mistakes. They are noticed in the incidents of a seed. */
export const incidentSabotages = {
  /** B13: a restore commits the transactions that were open at its point. */
  "restore-open-transactions": [
    { file: "packages/broker/src/restore/restore-log.ts", intact: "listed !== undefined && isCommitted(cut, listed)", broken: "true" },
  ],
  /** B14: the owner of a store deletes although a copy of it has asked to keep everything. */
  "delete-despite-a-rival": [{ file: CLAIM, intact: "return !this.#hasRival && this.#options", broken: "return this.#options" }],
  /** B14: a new owner deletes before a copy of it has had the time to notice. */
  "delete-without-waiting": [{ file: CLAIM, intact: "WATCHES_BEFORE_DELETING * ownership.watchMs", broken: "0" }],
  /** B15: an elected replica leads with a log that lacks uploaded records. */
  "lead-without-a-refill": [
    {
      file: "packages/broker/src/remote/refill.ts",
      intact: "lacksRemoteLog(remoteLog, log) && !hasLaterHistory",
      broken: "false && !hasLaterHistory",
    },
  ],
  /** B15: a transaction whose outcome is lost is aborted without an operator. */
  "abort-unknown-outcomes": [
    {
      file: "packages/broker/src/transactions/decide-outcome.ts",
      intact: '? "presumed aborted" : "in doubt"',
      broken: '? "presumed aborted" : "presumed aborted"',
    },
  ],
  /** B16: the check of the store finds no missing records. */
  "overlook-lost-objects": [{ file: "packages/remote/src/audit.ts", intact: "await checkAll(manifest.log.extents);", broken: "" }],
  /** B16: a leader does not upload again what it still has. */
  "repair-without-the-log": [
    { file: "packages/broker/src/remote/repair.ts", intact: "copy: localCopy(leader.replica, chain, context)", broken: "copy: null" },
  ],
  /** B16: a new store is accepted although it lacks tiered records. */
  "accept-an-incomplete-store": [
    { file: "packages/controller/src/backup/store-adoption.ts", intact: "this.#requireOnlyCopies(findings);", broken: "" },
  ],
  /** B17: restore points expire by the controller's clock alone. */
  "expire-by-one-clock": [{ file: COLLECTOR, intact: "{ ...expiry, storeNowMs }", broken: "expiry" }],
  /** B17: restore points expire right after both clocks have jumped. */
  "expire-after-a-jump": [{ file: COLLECTOR, intact: "backup.barrier < backup.keepUntilBarrier", broken: "false" }],
  /** B17: a time chooses the last restore point whose own time is not after it. */
  "trust-the-time-of-a-point": [
    {
      file: "packages/remote/src/choose-point.ts",
      intact: "lastUntil(points, untilMs ?? Infinity)",
      broken: "points.findLast(({ timeMs }) => timeMs <= (untilMs ?? Infinity))",
    },
  ],
  /** B18: a transaction whose marker is given up counts as committed. */
  "commit-in-a-gap": [
    { file: MEND, intact: "after.baseOffset <= lost.endOffset && firstOffset < (lost.abortedFrom ?? Infinity)", broken: "true" },
  ],
  /** B18: a restore that accepts a loss does not say what it has left out. */
  "hide-missing-offsets": [{ file: "packages/remote/src/salvage.ts", intact: "of result.dropped)", broken: "of [])" }],
} satisfies Record<string, readonly Edit[]>;

export const INCIDENT_SABOTAGES = Object.keys(incidentSabotages) as (keyof typeof incidentSabotages)[];
