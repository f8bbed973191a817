import { catalogLimits, SchemaChangeRefused, type SchemaTables, type SubjectVersion } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import { writeSubject } from "./subjects.ts";

/** Deletes one version of a subject, or all. A soft-deleted version's schema can still be read by its id.
 * @returns the numbers of the deleted versions */
export function deleteVersions(context: Context, subject: string, request: pb.DeleteVersions): number[] {
  const { entry } = context;
  const { schemas } = entry.state;
  const { permanent } = request;
  const versions = versionsToDelete(schemas, subject, request);
  checkUnreferenced(schemas, versions, permanent);
  for (const each of versions) {
    if (permanent) removeVersion(entry, each);
    else entry.write({ case: "subjectVersion", value: { ...each, deleted: true } });
  }
  if (permanent && request.version === undefined)
    writeSubject(context, { subject, lastVersion: schemas.subjectRecords.get(subject)?.lastVersion ?? 0, settings: undefined });
  forgetDeletedSchemas(entry);
  return versions.map(({ version }) => version);
}

function versionsToDelete(schemas: SchemaTables, subject: string, { version, permanent }: pb.DeleteVersions): SubjectVersion[] {
  const all = schemas.versions(subject);
  if (all.length === 0) throw new SchemaChangeRefused("subject-not-found", `Subject "${subject}" does not exist`);
  const named = all.filter((each) => each.version === (version ?? each.version));
  if (named.length === 0) throw new SchemaChangeRefused("version-not-found", `Subject "${subject}" has no version ${version}`);
  const what = version === undefined ? `Subject "${subject}"` : `Version ${version} of subject "${subject}"`;
  const live = named.filter(({ deleted }) => !deleted);
  if (permanent && live.length > 0)
    throw new SchemaChangeRefused("not-soft-deleted", `${what} must be soft-deleted before it is deleted permanently`);
  if (!permanent && live.length === 0)
    throw new SchemaChangeRefused("already-deleted", `${what} is soft-deleted already; set permanent=true to delete it permanently`);
  return permanent ? named : live;
}

/** A soft-deleted schema can still be read, so it prevents the permanent deletion of what it refers to. */
function checkUnreferenced(schemas: SchemaTables, versions: readonly SubjectVersion[], permanent: boolean): void {
  const leaving = new Set(versions);
  for (const { subject, version } of versions)
    for (const id of schemas.referencedBy(subject, version)) {
      const user = schemas.usesOf(id).find((use) => !leaving.has(use) && (permanent || !use.deleted));
      if (user)
        throw new SchemaChangeRefused(
          "referenced",
          `Version ${user.version} of subject "${user.subject}" refers to version ${version} of subject "${subject}"; delete it ${permanent ? "permanently " : ""}first`,
        );
    }
}

function removeVersion(entry: PendingEntry, { subject, version, id }: SubjectVersion): void {
  const { schemas } = entry.state;
  entry.write({ case: "removeSubjectVersion", value: { subject, version } });
  const schema = schemas.schema(id);
  if (!schema || schemas.useCount(id) > 0) return;
  entry.write({ case: "removeSchema", value: { id } });
  entry.write({ case: "deletedSchema", value: { id, fingerprint: schema.fingerprint } });
}

/** Forgets the lowest ids, a thousand more than necessary so that sorting is rare. */
function forgetDeletedSchemas(entry: PendingEntry): void {
  const { schemas } = entry.state;
  const excess = schemas.deleted.size - catalogLimits.deletedSchemas;
  if (excess <= 0) return;
  const ids = [...schemas.deleted.keys()].toSorted((a, b) => a - b).slice(0, excess + 1000);
  for (const id of ids) entry.write({ case: "removeSchema", value: { id } });
  entry.write({ case: "schemaIds", value: { ...schemas.ids, forgottenId: Math.max(schemas.ids.forgottenId, ids.at(-1) ?? 0) } });
}
