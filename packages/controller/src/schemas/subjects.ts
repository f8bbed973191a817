import { SchemaChangeRefused, type SchemaTables } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import { metadataLimits } from "@ottla/settings";
import type { Context } from "../commands/context.ts";
import type { PendingEntry } from "../state/pending-entry.ts";

export function checkBasis(schemas: SchemaTables, subject: string, basis: string, references: readonly pb.SchemaReference[]): void {
  if (basis !== "" && basis !== schemas.basis(subject, references))
    throw new SchemaChangeRefused("stale", `Subject "${subject}" was changed by another request at the same time; try again`);
}

/** @param subject empty for the whole registry */
export function configureSubject(context: Context, subject: string, { set, remove }: pb.ConfigureSubject): void {
  const before = context.entry.state.schemas.subjectRecords.get(subject);
  const settings = [...Object.entries(before?.settings ?? {}), ...Object.entries(set ?? {})].filter(
    ([name, value]) => value !== undefined && !remove.includes(name),
  );
  writeSubject(context, {
    subject,
    lastVersion: before?.lastVersion ?? 0,
    settings: settings.length > 0 ? (Object.fromEntries(settings) as pb.SubjectSettings) : undefined,
  });
}

/** Writes the record of a subject, or removes it if it says nothing. */
export function writeSubject({ entry, config }: Context, record: pb.SubjectRecord): void {
  const { subjectRecords } = entry.state.schemas;
  const { subject, lastVersion, settings } = record;
  if (lastVersion === 0 && settings === undefined) {
    if (subjectRecords.has(subject)) entry.write({ case: "removeSubject", value: { subject } });
    return;
  }
  const count = subjectRecords.size - (subjectRecords.has("") ? 1 : 0);
  const limit = metadataLimits(config).schemaSubjects;
  if (subject !== "" && !subjectRecords.has(subject) && count >= limit) forgetDeletedSubject(entry, limit);
  entry.write({ case: "subject", value: record });
}

function forgetDeletedSubject(entry: PendingEntry, limit: number): void {
  const { schemas } = entry.state;
  for (const { subject, settings } of schemas.subjectRecords.values())
    if (settings === undefined && schemas.versions(subject).length === 0) return entry.write({ case: "removeSubject", value: { subject } });
  throw new SchemaChangeRefused(
    "limit",
    `The registry allows at most ${limit} subjects; delete unused subjects permanently, or give the controllers more memory`,
  );
}
