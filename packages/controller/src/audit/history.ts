import type { Logger } from "@ottla/host";
import { logAuditEntry } from "@ottla/metadata";
import { needsLevel16Forms, pb } from "@ottla/protocol";
import { metadataVersionOf } from "../cluster/metadata-version.ts";
import type { Context } from "../commands/context.ts";
import { keptEntries } from "../state/audit.ts";
import type { PendingEntry } from "../state/pending-entry.ts";

const { SETUP, OFFSETS, RECORDS, DENIED, REPEATED } = pb.AuditRecord_Section;
/** A page fits one message even if all its texts have their greatest length. */
const PAGE_SIZE = 250;
/** A program may delete records or be denied all day. Of such a series, the history shows the first entry and the latest few. */
const SERIES_GAP_MS = 3_600_000;
const SHOWN_REPEATS = 5;

/** Appends the entries of one request. It may fill a tenth of a section, and one more entry counts what is beyond that. */
export function writeAuditEntries(pending: PendingEntry, entries: readonly pb.AuditEntry[]): void {
  const { state, decidedAtMs: timeMs } = pending;
  if (needsLevel16Forms(metadataVersionOf(state))) return;
  for (const [section, all] of Map.groupBy(entries, sectionOf)) {
    const limit = keptEntries(section) / 10;
    const rest = { resourceType: "cluster", resource: "", topic: "", item: "not listed", before: "" };
    const summary = all.slice(limit, limit + 1).map((first) => ({ ...first, ...rest, after: `${all.length - limit} more changes` }));
    for (const each of [...all.slice(0, limit), ...summary]) {
      const entry = { ...each, number: state.audit.lastNumber + 1, timeMs };
      const isRepeated = (among: pb.AuditRecord_Section): boolean =>
        state.audit
          .section(among)
          .some(({ entry: old }) => old !== undefined && timeMs - old.timeMs < SERIES_GAP_MS && isSameSeries(old, entry));
      const kept = section !== SETUP && (isRepeated(section) || isRepeated(REPEATED)) ? REPEATED : section;
      pending.write({ case: "audit", value: { section: kept, number: state.audit.section(kept).lastNumber + 1, entry } });
    }
  }
}

function isSameSeries(one: pb.AuditEntry, other: pb.AuditEntry): boolean {
  return (["resource", "topic", "item", "user", "denied"] as const).every((field) => one[field] === other[field]);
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
  const entriesOf = (section: pb.AuditRecord_Section): pb.AuditEntry[] =>
    [...entry.state.audit.section(section).after(0)].flatMap((record) => record.entry ?? []);
  const repeats: pb.AuditEntry[] = [];
  for (const each of entriesOf(REPEATED).reverse())
    if (repeats.filter((later) => isSameSeries(later, each)).length < SHOWN_REPEATS) repeats.push(each);
  const found = [...[SETUP, OFFSETS, RECORDS, DENIED].flatMap(entriesOf), ...repeats]
    .filter((each) => (topic === "" || each.topic === topic) && (beforeNumber === 0 || each.number < beforeNumber))
    .sort((one, other) => other.number - one.number);
  const entries = found.slice(0, PAGE_SIZE);
  return { entries, nextBeforeNumber: found.length > PAGE_SIZE ? (entries.at(-1)?.number ?? 0) : 0 };
}

/** Logs the changes among committed records. */
export function logChanges(logger: Logger, records: readonly pb.MetadataRecord[]): void {
  for (const { record } of records) if (record.case === "audit" && record.value.entry) logAuditEntry(logger, record.value.entry);
}
