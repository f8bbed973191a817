import { doublingMs, messageOf, ObjectStoreError } from "@ottla/host";
import { type pb, uuidFromBytes } from "@ottla/protocol";
import { audit, type AuditFinding, listPoints, readPoint, unlessLost, without } from "@ottla/remote";
import { backupOf, changeBackup, commit } from "./commit.ts";
import { problem, summaryOf } from "./problems.ts";
import { damageProblems, missingProblems, writeSuspect } from "./remote-damage.ts";
import type { BackupComponents } from "./store-claim.ts";

const MAX_RETRY_MS = 600_000;
/** At most this many partitions are marked as suspect in one entry of the controllers' log. */
const PARTITIONS_PER_ENTRY = 1000;

/** How many bytes of records a check downloads: none ("listing"), about remote.backup.check.bytes ("sample"), or all ("everything"). */
type Depth = "listing" | "sample" | "everything";

export interface CheckerOptions extends BackupComponents {
  /** Called when the backup will be intact again as soon as a new restore point is made. */
  onPointNeeded(): void;
  /** Called when a check that an operator has requested ends. */
  onVerified(): void;
}

/**
 * Checks that the store has the newest restore point and all objects that the partitions need, and makes the leaders replace missing ones
 * (B16). After their repairs it checks again, so that the status is based on what the store has, and not on the leaders' reports.
 */
export class Checker {
  /** The wall times at which the last check ended, and the last check that downloaded everything; 0 before the first. */
  readonly times = { checkedMs: 0, verifiedMs: 0 };
  readonly #options: CheckerOptions;
  /**
   * Why the last check failed. If the store refuses reads, a restore would fail too, so the status lists the failure as a problem. Any
   * other failure may be brief, so the status lists it only as a warning.
   */
  #failure: { readonly text: string; readonly isRefused: boolean } | null = null;
  /** When the next regular check is due, by the monotonic clock. `#recheckMs` uses the same clock. */
  #dueMs = 0;
  #recheckMs = 0;
  /** How many checks in a row have failed or have found new damage. */
  #setbacks = 0;
  /** Operators' requests for a check that downloads everything: how many were made, and how many are done. */
  readonly #requests = { made: 0, done: 0 };
  /** The damage that the last check found, except for damage that the partition's leader had already reported as lost. */
  #unconfirmed: AuditFinding[] = [];
  /**
   * For each partition whose manifest was lost at the last check, the sample size of that check. Without the manifest no records could be
   * downloaded, so the next check uses at least that sample size for the partition.
   */
  #owedBytes = new Map<string, number>();
  /** How many repairs the leaders have committed, and how many of those repairs came before the start of the last check that finished. */
  readonly #repairs = { made: 0, checked: 0 };
  /** The number of the last restore point that a check could not read, or 0. It matters only while that point is still the newest. */
  #lostPoint = 0;

  constructor(options: CheckerOptions) {
    this.#options = options;
  }

  /** Whether a check or a repair is still under way, so that an operator who has asked for a repair should keep waiting. */
  get isWorking(): boolean {
    return this.#isRequested || this.#hasSuspects || (this.#needsRecheck && this.#setbacks <= 1);
  }

  get warning(): string | null {
    return this.#failure?.isRefused === false ? this.#failure.text : null;
  }

  /** @param downloadsAll whether the next check reads every record */
  request(downloadsAll: boolean): void {
    this.#dueMs = 0;
    this.#setbacks = 0;
    if (downloadsAll) this.#requests.made++;
  }

  onRepaired(): void {
    this.#repairs.made++;
  }

  isDue(nowMs: number): boolean {
    return nowMs >= this.#dueMs || this.#isRequested || (this.#needsRecheck && nowMs >= this.#recheckMs && !this.#hasSuspects);
  }

  problems(): pb.BackupProblem[] {
    const { state } = this.#options.replica;
    const advice =
      "the objects are checked again after the partition's leader has uploaded them again. If this problem remains, make sure that all nodes have the same remote.storage.url";
    const unconfirmed = this.#hasSuspects ? [] : this.#unconfirmed;
    const isPointLost = this.#lostPoint !== 0 && this.#lostPoint === state.backup?.point;
    return [
      ...(this.#failure?.isRefused === true ? [problem(this.#failure.text)] : []),
      ...damageProblems(state),
      ...unconfirmed.flatMap(({ log, ranges }) => {
        // Offsets that a leader has reported as lost since the check are already listed by `damageProblems`.
        const lost = state.remoteLogs.get(uuidFromBytes(log.topicId), log.partition)?.damage?.lost ?? [];
        return missingProblems(state, log, without(ranges, lost), () => advice);
      }),
      ...(isPointLost ? [problem("The newest restore point is missing or damaged; a new one is being made")] : []),
    ];
  }

  async run(signal: AbortSignal): Promise<void> {
    const { host, config } = this.#options;
    const { clock } = host;
    const { made, done } = this.#requests;
    const isRegular = clock.monotonicMs() >= this.#dueMs;
    await this.#check(made > done ? "everything" : isRegular ? "sample" : "listing", signal);
    signal.throwIfAborted();
    if (isRegular) this.#dueMs = clock.monotonicMs() + config.remoteBackupCheckIntervalMs;
    if (this.#unconfirmed.length === 0) this.#setbacks = 0;
    else this.#recheckMs = clock.monotonicMs() + this.#nextPauseMs() - config.remoteBackupIntervalMs;
    this.#requests.done = made;
    this.times.checkedMs = clock.wallMs();
    this.#failure = null;
    if (made === done) return;
    this.times.verifiedMs = this.times.checkedMs;
    this.#options.onVerified();
  }

  onFailed(error: unknown): void {
    const { host, logger, store } = this.#options;
    this.#dueMs = host.clock.monotonicMs() + Math.min(this.#nextPauseMs(), MAX_RETRY_MS);
    this.#recheckMs = this.#dueMs;
    this.#requests.done = this.#requests.made;
    const text = `Cannot check the objects in ${store.url}, and will retry: ${messageOf(error)}`;
    if (this.#failure === null) logger.warn({ error }, text);
    this.#failure = { text, isRefused: error instanceof ObjectStoreError && error.kind === "refused" };
  }

  #nextPauseMs(): number {
    const { config } = this.#options;
    return doublingMs(++this.#setbacks, { firstMs: config.remoteBackupIntervalMs, maxMs: config.remoteBackupCheckIntervalMs });
  }

  get #needsRecheck(): boolean {
    return this.#repairs.made > this.#repairs.checked || this.#unconfirmed.length > 0;
  }

  get #isRequested(): boolean {
    return this.#requests.made > this.#requests.done;
  }

  get #hasSuspects(): boolean {
    for (const { damage } of this.#options.replica.state.remoteLogs.all())
      if (damage !== undefined && damage.suspect.length > 0) return true;
    return false;
  }

  async #check(depth: Depth, signal: AbortSignal): Promise<void> {
    const { logger, store, replica } = this.#options;
    const { state, proposer } = replica;
    await this.#checkPoint(signal);
    const logs = [...state.remoteLogs.all()];
    const repairsBefore = this.#repairs.made;
    const findings = await this.#audit(logs, depth, signal);
    const found = new Map(findings.map((finding) => [finding.log, finding]));
    const suspects = logs.flatMap((log) => {
      const ranges = suspectsOf(log, found.get(log), depth);
      return ranges.length === 0 ? [] : { log, ranges };
    });
    for (let at = 0; at < suspects.length; at += PARTITIONS_PER_ENTRY)
      await commit(proposer, signal, (entry) => {
        for (const { log, ranges } of suspects.slice(at, at + PARTITIONS_PER_ENTRY)) writeSuspect(entry, log, ranges, false);
      });
    // Repairs count as checked only after this check has committed its findings, because a lost object may have held more than the leader
    // has replaced.
    this.#repairs.checked = repairsBefore;
    const hadFindings = this.#unconfirmed.length > 0;
    this.#unconfirmed = findings.filter(isNews);
    const news = this.#unconfirmed.flatMap(({ log, ranges }) =>
      missingProblems(state, log, ranges, () => "objects are missing or damaged"),
    );
    if (news.length > 0) logger.error({}, `The backup in ${store.url} is damaged: ${summaryOf(news)}`);
    else if (hadFindings) this.#options.onPointNeeded();
  }

  async #audit(logs: readonly pb.RemoteLogRecord[], depth: Depth, signal: AbortSignal): Promise<AuditFinding[]> {
    const { host, config, store } = this.#options;
    const wantedBytes = { listing: 0, sample: config.remoteBackupCheckBytes, everything: Infinity }[depth];
    const bytesOf = (log: pb.RemoteLogRecord): number => Math.max(wantedBytes, this.#owedBytes.get(nameOf(log)) ?? 0);
    let findings: AuditFinding[] = [];
    for (const sampleBytes of new Set(logs.map(bytesOf))) {
      const some = logs.filter((log) => bytesOf(log) === sampleBytes);
      findings = findings.concat(await audit({ store, random: host.random, logs: some, sampleBytes }, signal));
    }
    this.#owedBytes = new Map(findings.filter(({ isManifestLost }) => isManifestLost).map(({ log }) => [nameOf(log), bytesOf(log)]));
    return findings;
  }

  async #checkPoint(signal: AbortSignal): Promise<void> {
    const { host, logger, store, replica } = this.#options;
    const { point, pointMs } = backupOf(replica.state);
    if (point === 0 || (await unlessLost(readPoint(store, host.codecs, { barrier: point, timeMs: pointMs }, signal))) !== null) return;
    logger.error({}, `The newest restore point in ${store.url} is missing or damaged; a new one is being made`);
    this.#lostPoint = point;
    // The older points may be gone too. If none is left, the next point becomes the oldest.
    const oldestPointMs = (await listPoints(store, signal))[0]?.timeMs ?? 0;
    await commit(replica.proposer, signal, (entry) =>
      changeBackup(entry, (now) => ({
        fingerprint: new Uint8Array(0),
        oldestPointMs: oldestPointMs || (now.point === point ? 0 : now.pointMs),
      })),
    );
    this.#options.onPointNeeded();
  }
}

function nameOf({ topicId, partition }: pb.RemoteLogRecord): string {
  return `${uuidFromBytes(topicId)}-${partition}`;
}

function isNews({ log, isManifestLost, ranges }: AuditFinding): boolean {
  // If a partition's manifest is lost, its leader falls back on the manifest of an earlier restore point, and reports as lost only the
  // later offsets that it cannot upload again. That report can cover fewer offsets than this finding does, so the ranges are not compared:
  // any reported loss shows that the leader already knows about the lost manifest.
  return isManifestLost ? (log.damage?.lost ?? []).length === 0 : without(ranges, log.damage?.lost ?? []).length > 0;
}

/**
 * The offsets to mark as suspect, so that the leader reads them from the store: offsets that are newly missing, and offsets that were
 * reported as lost but whose objects may be back.
 */
function suspectsOf(log: pb.RemoteLogRecord, finding: AuditFinding | undefined, depth: Depth): pb.OffsetRange[] {
  const lost = log.damage?.lost ?? [];
  const missing = finding?.ranges ?? [];
  const again = depth === "everything" ? lost : depth === "sample" ? without(lost, missing) : [];
  if (finding === undefined || !isNews(finding)) return again;
  // For a lost manifest, only the last offset is marked. Any suspect offset makes the leader read the manifest, and marking all of them
  // would make it download the whole log.
  const end = Math.max(log.upload?.endOffset ?? 0, 1);
  return [...again, ...(finding.isManifestLost ? [{ from: end - 1, until: end }] : without(missing, lost))];
}
