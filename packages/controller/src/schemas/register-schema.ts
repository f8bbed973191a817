import { catalogLimits, contentBytes, SchemaChangeRefused, type SchemaChangeResult, type SchemaTables } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import { metadataLimits } from "@ottla/settings";
import { unusedSchemaId } from "../cluster/clock-counters.ts";
import type { Context } from "../commands/context.ts";
import { checkBasis, writeSubject } from "./subjects.ts";

const MAKE_ROOM = "delete unused subjects or versions permanently";

/** Adds a version to a subject. Subjects with the same schema share its id, and an id never means another schema (invariant I1). */
export function registerSchema(context: Context, subject: string, basis: string, schema: pb.RegisterSchema): SchemaChangeResult {
  const { entry, config, mayBeRestored } = context;
  const { schemas } = entry.state;
  const fingerprint = schemas.fingerprint(schema);
  const sameIds = schemas.withFingerprint(fingerprint).map(({ id }) => id);
  const existing = schemas
    .versions(subject)
    .findLast(
      ({ id, version, deleted }) =>
        sameIds.includes(id) && (schema.id ?? id) === id && (schema.version === undefined ? !deleted : schema.version === version),
    );
  // This comes before the comparison, so that all instances of a service that start together succeed at once.
  if (existing && !existing.deleted) return { id: existing.id, versions: [existing.version] };
  checkBasis(schemas, subject, basis, schema.references);
  checkReferences(schemas, schema);

  const id = schema.id ?? sameIds[0] ?? (mayBeRestored ? unusedSchemaId(schemas.lastId + 1, entry.decidedAtMs) : schemas.lastId + 1);
  if (!sameIds.includes(id)) addSchema(context, id, fingerprint, schema);
  const record = schemas.subjectRecords.get(subject);
  const lastVersion = record?.lastVersion ?? 0;
  const version = schema.version ?? lastVersion + 1;
  if (!existing) checkNewVersion(schemas, subject, version, metadataLimits(config).schemaVersions);
  if (version > lastVersion) writeSubject(context, { subject, lastVersion: version, settings: record?.settings });
  entry.write({ case: "subjectVersion", value: { subject, version, id, deleted: false } });
  return { id, versions: [version] };
}

function checkReferences(schemas: SchemaTables, { id, references }: pb.RegisterSchema): void {
  for (const { name, subject, version } of references) {
    const referenced = schemas.version(subject, version);
    if (!referenced || (referenced.deleted && id === undefined))
      throw new SchemaChangeRefused(
        "reference-not-found",
        `The reference "${name}" names version ${version} of subject "${subject}", which ${referenced ? "is deleted" : "does not exist"}; register that schema first`,
      );
  }
}

function addSchema({ entry, config }: Context, id: number, fingerprint: string, schema: pb.RegisterSchema): void {
  const { schemas } = entry.state;
  if (id > catalogLimits.number)
    throw new SchemaChangeRefused("limit", `Schema id ${catalogLimits.number}, the highest, is given; import the schema with an unused id`);
  checkIdIsFree(schemas, id, fingerprint);
  const guid = schema.guid ?? fingerprint.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  const owner = schemas.schemaByGuid(guid);
  if (owner && owner.fingerprint !== fingerprint)
    throw new SchemaChangeRefused("taken", `The guid ${guid} belongs to another schema, which has id ${owner.id}`);
  const bytes = contentBytes(schema);
  const limit = metadataLimits(config).schemaBytes;
  if (schemas.totals.bytes + bytes > limit)
    throw new SchemaChangeRefused(
      "limit",
      `The registry's schemas have ${schemas.totals.bytes} bytes and this one has ${bytes}, but the limit is ${limit}; ${MAKE_ROOM}, or give the controllers more memory`,
    );
  if (schemas.deleted.has(id)) entry.write({ case: "removeSchema", value: { id } });
  if (id > schemas.lastId) entry.write({ case: "schemaIds", value: { ...schemas.ids, lastId: id } });
  const { type, text, references } = schema;
  entry.write({ case: "schema", value: { id, guid, fingerprint, type, text, references } });
}

function checkIdIsFree(schemas: SchemaTables, id: number, fingerprint: string): void {
  const refuse = (why: string): never => {
    throw new SchemaChangeRefused("taken", `Schema id ${id} ${why}, and an id never changes its meaning; import into a new cluster`);
  };
  if (schemas.schema(id)) refuse("belongs to another schema");
  const former = schemas.deleted.get(id);
  if (former !== undefined && former !== fingerprint) refuse("belonged to another schema that was deleted");
  if (former === undefined && id <= schemas.ids.forgottenId) refuse("may have belonged to another schema that was deleted");
}

function checkNewVersion(schemas: SchemaTables, subject: string, version: number, maxVersions: number): void {
  const { number, versionsPerSubject } = catalogLimits;
  const other = schemas.version(subject, version);
  if (other)
    throw new SchemaChangeRefused("taken", `Version ${version} of subject "${subject}" exists already, with schema id ${other.id}`);
  if (version > number)
    throw new SchemaChangeRefused("limit", `Subject "${subject}" has reached version ${number}, the highest; use another subject`);
  if (schemas.versions(subject).length >= versionsPerSubject)
    throw new SchemaChangeRefused("limit", `Subject "${subject}" has ${versionsPerSubject} versions, which is the limit; ${MAKE_ROOM}`);
  if (schemas.totals.versions >= maxVersions)
    throw new SchemaChangeRefused(
      "limit",
      `The registry has ${schemas.totals.versions} versions, and the limit is ${maxVersions}; ${MAKE_ROOM}, or give the controllers more memory`,
    );
}
