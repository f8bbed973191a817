import type { Logger } from "@ottla/host";
import { logAuditEntry, NOT_LISTED } from "@ottla/metadata";
import { needsLevel16Forms, pb } from "@ottla/protocol";
import { metadataVersionOf } from "../cluster/metadata-version.ts";
import type { Context } from "../commands/context.ts";
import { keptEntries } from "../state/audit.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";

const { SETUP, OFFSETS, RECORDS, DENIED, REPEATED } = pb.AuditRecord_Section;
/** A page fits one message even if all its texts have their greatest length. */
const PAGE_SIZE = 250;
/** A program may delete records or be denied all day. Of such a series, the history shows the first few entries and the latest few. */
const SERIES_GAP_MS = 3_600_000;
const FIRST_REPEATS = 3;
const LATEST_REPEATS = 5;
const ABOUT_NOTHING = { resourceType: "cluster", resource: "", topic: "", item: NOT_LISTED };
const sectionContents = new Map<pb.AuditRecord_Section, string>([
  [SETUP, "changes"],
  [OFFSETS, "changes of offsets"],
  [RECORDS, "deletions of records"],
  [DENIED, "denied attempts"],
  [REPEATED, "repeats of an action"],
]);

/** For an entry that says "N more changes", those changes. The leader logs them once that entry is committed. */
const countedEntries = new WeakMap<pb.AuditEntry, readonly pb.AuditEntry[]>();

/** Appends the entries of one request. It may fill a tenth of a section, and one more entry counts what is beyond that. */
export function writeAuditEntries(pending: PendingEntry, entries: readonly pb.AuditEntry[]): void {
  const { state, decidedAtMs: timeMs } = pending;
  if (needsLevel16Forms(metadataVersionOf(state))) return;
  const write = (section: pb.AuditRecord_Section, each: pb.AuditEntry): pb.AuditEntry => {
    const entry = { ...each, number: state.audit.lastNumber + 1, timeMs };
    const series = seriesOf(entry);
    // The resource is compared first, because `seriesOf` has to build a string.
    const isRecentRepeat = (old: pb.AuditEntry): boolean =>
      old.resource === entry.resource && timeMs - old.timeMs < SERIES_GAP_MS && seriesOf(old) === series;
    const isRoutine =
      section !== SETUP &&
      (entriesOf(state, REPEATED).some(isRecentRepeat) || entriesOf(state, section).filter(isRecentRepeat).length >= FIRST_REPEATS);
    const kept = isRoutine ? REPEATED : section;
    pending.write({ case: "audit", value: { section: kept, number: state.audit.section(kept).lastNumber + 1, entry } });
    return entry;
  };
  for (const [section, all] of Map.groupBy(entries, sectionOf)) {
    const rest = all.splice(keptEntries(section) / 10);
    for (const each of all) write(section, each);
    if (rest[0] === undefined) continue;
    const after = `${rest.length} more changes, which are in the log of the controller that was leading`;
    countedEntries.set(write(section, { ...rest[0], ...ABOUT_NOTHING, before: "", after }), rest);
  }
}

function entriesOf({ audit }: State, section: pb.AuditRecord_Section): pb.AuditEntry[] {
  return Array.from(audit.section(section).after(0), ({ entry }) => entry).filter((entry) => entry !== undefined);
}

function seriesOf({ resource, topic, item, user, denied }: pb.AuditEntry): string {
  return JSON.stringify([resource, topic, item, user, denied]);
}

function sectionOf({ denied, item }: pb.AuditEntry): pb.AuditRecord_Section {
  if (denied) return DENIED;
  if (item === "offsets" || item === "group") return OFFSETS;
  return item === "start offsets" ? RECORDS : SETUP;
}

export function recordChanges({ entry }: Context, { entries }: pb.RecordChangesCommand): pb.RecordChangesReply {
  writeAuditEntries(entry, entries);
  return {};
}

/** Returns one page, the newest entry first. The broker removes what its client may not see. */
export function describeChanges({ entry }: Context, { topic, beforeNumber }: pb.DescribeChangesCall): pb.DescribeChangesAnswer {
  const found = [...sectionContents.keys()]
    .flatMap((section) => shownEntries(entry.state, section))
    .filter((each) => topic === "" || each.topic === topic || (each.item === NOT_LISTED && each.resource === ""))
    .filter(({ number }) => beforeNumber === 0 || number < beforeNumber)
    .sort((one, other) => other.number - one.number);
  const entries = found.slice(0, PAGE_SIZE);
  return { entries, nextBeforeNumber: found.length > PAGE_SIZE ? (entries.at(-1)?.number ?? 0) : 0 };
}

/** Where entries are missing, the oldest remaining one is replaced by a note that says so, so that no history wrongly looks complete. */
function shownEntries(state: State, section: pb.AuditRecord_Section): pb.AuditEntry[] {
  const entries = entriesOf(state, section);
  const dropped = entries.splice(0, state.audit.section(section).lastNumber > entries.length ? 1 : 0).map(({ number, timeMs }) => {
    const after = `earlier ${sectionContents.get(section)}, which the history no longer keeps`;
    return pb.AuditEntry.create({ ...ABOUT_NOTHING, number, timeMs, after });
  });
  if (section !== REPEATED) return [...dropped, ...entries];
  const latest = [...Map.groupBy(entries, seriesOf).values()].flatMap((series) =>
    series
      .slice(-LATEST_REPEATS - 1)
      .map((each, at) =>
        at === 0 && series.length > LATEST_REPEATS + 1
          ? { ...each, item: NOT_LISTED, before: "", after: `earlier repeats of ${each.item}` }
          : each,
      ),
  );
  return [...dropped, ...latest];
}

/** Logs the changes among committed records. */
export function logChanges(logger: Logger, records: readonly pb.MetadataRecord[]): void {
  for (const { record } of records) {
    if (record.case !== "audit" || record.value.entry === undefined) continue;
    const { entry } = record.value;
    const { number, timeMs } = entry;
    for (const each of countedEntries.get(entry) ?? [entry]) logAuditEntry(logger, { ...each, number, timeMs });
    countedEntries.delete(entry);
  }
}
