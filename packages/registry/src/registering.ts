import type { SchemaCatalog, SchemaContent, StoredSchema, SubjectVersion } from "@ottla/metadata";
import type { Call } from "./call.ts";
import { compatibilityCheck } from "./compatibility.ts";
import { RegistryError } from "./errors.ts";
import { invalidSchema, LATEST, type SentSchema, sentSchemaOf } from "./input.ts";
import { effectiveSettings, requireWritable } from "./settings.ts";
import { formatted, liveVersions, requireVersion, requireVersions, schemaOf, sourceOf, versionBody } from "./versions.ts";

/** Adds a version to a subject, unless it has the schema already. */
export async function register(call: Call, subject: string): Promise<object> {
  call.access.require("register", subject);
  const sent = sentSchemaOf(call.body);
  // Each round that fails is one that another request has won. The request's deadline ends the loop.
  for (;;) {
    const registered = await call.store.lasting((catalog, isLatest) => tryRegister(call, catalog, subject, sent, isLatest));
    if (registered !== null) return registered;
  }
}

/** @returns null if the subject was changed meanwhile */
async function tryRegister(
  call: Call,
  catalog: SchemaCatalog,
  subject: string,
  sent: SentSchema,
  isLatest: boolean,
): Promise<object | null> {
  const content = withKnownReferences(call, catalog, sent);
  const { mode, compatibility } = effectiveSettings(catalog, subject);
  const isImport = mode === "IMPORT";
  const basis = catalog.basis(subject, content.references);
  const source = sourceOf(catalog, content);
  const check = isImport ? null : compatibilityCheck(call, catalog, subject);
  const forms = await storedForms(call, catalog, subject, content);

  const { id, version, guid } = sent;
  const existing = findVersion(catalog, liveVersions(catalog, subject), forms);
  if (existing && (id ?? existing.id) === existing.id && (version ?? existing.version) === existing.version)
    return versionBody(existing, schemaOf(catalog, existing));
  if (!isLatest) throw new RegistryError("UNAVAILABLE", "A new version needs the controllers");
  requireWritable(catalog, subject);
  if (isImport && id === undefined)
    throw new RegistryError("NOT_PERMITTED", `Subject "${subject}" is in mode IMPORT, where a new schema needs an "id"`);
  if (!isImport && (id ?? version) !== undefined)
    throw new RegistryError("NOT_PERMITTED", `Subject "${subject}" is not in mode IMPORT, which "id" and "version" need; see PUT /mode`);
  const problems = (await check?.(source)) ?? [];
  if (problems.length > 0)
    throw new RegistryError(
      "INCOMPATIBLE",
      `The schema is incompatible with an earlier schema of subject "${subject}", whose level is ${compatibility}. ${problems.map((each) => each.replace(/\.$/, "")).join(". ")}`,
    );

  const [schema] = forms;
  const imported = id === undefined ? undefined : { id, version, guid };
  const result = await call.store.tryChange({ kind: "register", subject, schema, basis, imported });
  if (result === null) return null;
  const added = call.store.known.version(subject, result.versions[0] ?? 0);
  // A node that lags does not know the guid yet, which clients that put it into headers need. The next round finds it.
  return added?.id === result.id ? versionBody(added, schemaOf(call.store.known, added)) : null;
}

/** Finds the version of a subject that has a schema. */
export function lookUp(call: Call, subject: string): Promise<object> {
  call.access.require("read", subject);
  const sent = sentSchemaOf(call.body);
  const options = { deleted: call.query.flag("deleted") };
  return call.store.lasting(async (catalog) => {
    requireVersions(catalog, subject, options);
    const forms = await storedForms(call, catalog, subject, withKnownReferences(call, catalog, sent));
    const found = findVersion(catalog, requireVersions(catalog, subject, options), forms);
    if (found === undefined) throw new RegistryError("SCHEMA_NOT_FOUND", `Schema not found in subject '${subject}'`);
    return versionBody(found, await formatted(call, catalog, schemaOf(catalog, found)));
  });
}

/** @param wanted null for the versions that a registration would check */
export async function checkCompatibility(call: Call, subject: string, wanted: number | "latest" | null): Promise<object> {
  call.access.require("read", subject);
  const sent = sentSchemaOf(call.body);
  const catalog = await call.store.latest();
  const isFirst = wanted === "latest" && liveVersions(catalog, subject).length === 0;
  const only = wanted === null || isFirst ? undefined : requireVersion(catalog, subject, wanted, { deleted: false });
  const content = withKnownReferences(call, catalog, sent);
  const source = sourceOf(catalog, content);
  const check = compatibilityCheck(call, catalog, subject, only);
  const forms = await storedForms(call, catalog, subject, content);
  const isRegistered = wanted === null && findVersion(catalog, liveVersions(catalog, subject), forms) !== undefined;
  const messages = isRegistered ? [] : await check(source);
  return { is_compatible: messages.length === 0, ...(call.query.flag("verbose") && { messages }) };
}

/** @param wanted undefined for all
 * @returns the deleted versions */
export async function deleteVersions(
  { access, store, query }: Call,
  subject: string,
  wanted?: number | "latest",
): Promise<readonly number[]> {
  access.require("delete", subject);
  const permanent = query.flag("permanent");
  const { versions } = await store.change((catalog) => {
    requireWritable(catalog, subject);
    const version = wanted === "latest" ? requireVersion(catalog, subject, wanted, { deleted: permanent }).version : wanted;
    return { kind: "delete", subject, version, permanent, basis: catalog.basis(subject) };
  });
  return versions;
}

/** Gives references to the latest version its number. A reference lets its sender read a schema, so it needs that permission. */
function withKnownReferences({ access }: Call, catalog: SchemaCatalog, { type, text, references }: SchemaContent): SchemaContent {
  const known = references.map((reference) => {
    const { name, subject } = reference;
    if (reference.version === LATEST || !access.mayReadAny(catalog, [reference])) access.require("read", subject);
    const version = reference.version === LATEST ? liveVersions(catalog, subject).at(-1)?.version : reference.version;
    if (version === undefined) throw invalidSchema(`The reference "${name}" names subject "${subject}", which does not exist`);
    return { name, subject, version };
  });
  return { type, text, references: known };
}

/** Checks a schema, and returns the forms in which a subject may have it. The first is the one to store. */
async function storedForms(
  { query, thread, isLenient, signal }: Call,
  catalog: SchemaCatalog,
  subject: string,
  content: SchemaContent,
): Promise<[SchemaContent, ...SchemaContent[]]> {
  const settings = effectiveSettings(catalog, subject);
  const normalize = query.flag("normalize") || settings.normalize;
  if (!normalize && catalog.find(content).length > 0) return [content];
  const { text, normalized, fault } = await thread.run("parse", { source: sourceOf(catalog, content), normalize }, signal);
  const references = content.references.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const written = { ...content, text };
  const forms: [SchemaContent, ...SchemaContent[]] =
    normalized === null ? [written] : [{ ...content, text: normalized, references }, written];
  if (fault === null || isLenient || settings.mode === "IMPORT" || forms.some((form) => catalog.find(form).length > 0)) return forms;
  // The producers of an imported subject, such as Debezium's connectors, cannot correct their names, and must be able to add a column.
  const latest = liveVersions(catalog, subject).at(-1);
  const previous =
    latest && (await thread.run("parse", { source: sourceOf(catalog, schemaOf(catalog, latest)), normalize: false }, signal));
  if (previous === undefined || previous.fault === null) throw new RegistryError("INVALID_SCHEMA", fault);
  return forms;
}

function findVersion(
  catalog: SchemaCatalog,
  versions: readonly SubjectVersion[],
  forms: readonly SchemaContent[],
): SubjectVersion | undefined {
  const ids = forms.flatMap((form) => catalog.find(form)).map(({ id }: StoredSchema) => id);
  const matching = versions.filter(({ id }) => ids.includes(id));
  return matching.findLast(({ deleted }) => !deleted) ?? matching.at(-1);
}
