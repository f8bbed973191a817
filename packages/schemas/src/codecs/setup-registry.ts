import type { SchemaSetup, SetupRegistry } from "@ottla/client";
import { SchemaError } from "../formats/errors.ts";
import { parseSchema } from "../formats/parse.ts";
import type { CompatibilityPolicy, ParsedSchema, SchemaSource } from "../formats/schema.ts";
import { referredSubject } from "../registry/contexts.ts";
import { isNotRegistered, SchemaRegistryError } from "../registry/errors.ts";
import type { RegistrySchema, SchemaRegistry, SubjectVersion } from "../registry/schema-registry.ts";
import { findOrRegister } from "./registration.ts";
import type { OwnSchema } from "./value-format.ts";

const UNAUTHORIZED = 401;
const FORBIDDEN = 403;
const INVALID_SCHEMA = 422;

/** Lets a set-up use a registry: `admin.apply(setup, { registry: setupRegistry(new SchemaRegistry(url)) })`. */
export function setupRegistry(registry: SchemaRegistry): SetupRegistry {
  return {
    plan: (subject, schema, pending, signal) => plan(registry, subject, schema, pending, signal),
    findDenial: (subject, signal) => findDenial(registry, subject, signal),
    register: async (subject, schema, signal) => void (await find(registry, subject, schema, { autoRegister: true, signal })),
    async newerVersion(subject, schemas, signal) {
      const latest = await registry.version(subject, "latest", { signal });
      for (const schema of schemas) {
        const found = await find(registry, subject, schema, { autoRegister: false, signal }).catch(nullIfNotRegistered);
        if (found?.version === latest.version || meansTheSame(schema, latest)) return null;
      }
      return latest.version;
    },
    async latest(subjects, signal) {
      const existing = new Set(await registry.subjects({ signal }));
      const found = new Map<string, SchemaSetup>();
      for (const subject of subjects.filter((each) => existing.has(each)))
        found.set(subject, await describe(registry, await registry.version(subject, "latest", { signal }), signal));
      return found;
    },
  };
}

/** A codec's schema as a set-up names it. */
export function schemaSetupOf({ type, text, references }: OwnSchema, subjects: Readonly<Record<string, string>>): SchemaSetup {
  const referred = references.map(({ name, schema }) => ({ ...schemaSetupOf(schema, subjects), name, subject: subjects[name] ?? name }));
  return { type, schema: text, references: referred };
}

async function describe(registry: SchemaRegistry, { type, text, references }: RegistrySchema, signal?: AbortSignal): Promise<SchemaSetup> {
  const referred = [];
  for (const { name, subject, version } of references)
    referred.push({
      name,
      subject,
      ...(await describe(registry, await registry.version(subject, version, { signal, deleted: true }), signal)),
    });
  // JSON is easier to read and to edit than its text, but it may round a large number.
  const json: unknown = type === "PROTOBUF" ? null : JSON.parse(text);
  const schema = typeof json === "object" && json !== null && JSON.stringify(json) === text ? json : text;
  return { type, schema, ...(referred.length > 0 && { references: referred }) };
}

async function plan(
  registry: SchemaRegistry,
  subject: string,
  wanted: SchemaSetup,
  pending: readonly SchemaSetup[],
  signal?: AbortSignal,
): ReturnType<SetupRegistry["plan"]> {
  const lookUp = (within: string, schema: SchemaSetup): Promise<SubjectVersion | null> =>
    find(registry, within, schema, { autoRegister: false, signal }).catch(nullIfNotRegistered);
  const { type, normalize } = wanted;
  try {
    if ((await lookUp(subject, wanted)) !== null) return null;
    const latest = await registry.version(subject, "latest", { signal }).catch(nullIfNotRegistered);
    const [problems, subjects, references]: [string[], string[], SubjectVersion[]] = [[], [subject], []];
    for (const reference of wanted.references ?? []) {
      const [within, schema] = [
        referredSubject(subject, reference.subject ?? reference.name),
        { ...reference, normalize: normalize ?? false },
      ];
      const found = await lookUp(within, schema);
      if (found !== null) references.push(found);
      const planned = found === null ? await plan(registry, within, schema, [], signal) : null;
      problems.push(...(planned?.problems ?? []));
      subjects.push(...(planned?.subjects ?? []));
    }
    let messages: readonly string[];
    if (pending.length === 0 && references.length === (wanted.references ?? []).length) {
      // A codec needs its exact spelling in the registry. A schema in a file needs only the same meaning.
      if (normalize === undefined && latest !== null && meansTheSame(wanted, latest)) return null;
      const named = references.map(({ subject, version }, at) => ({ name: wanted.references?.[at]?.name ?? "", subject, version }));
      const checked = await registry
        .check(subject, { type, text: textOf(wanted), references: named }, { signal })
        .catch(nullIfNotRegistered);
      // Some registries do not look at the first schema of a subject before it is registered.
      if (latest === null) parse(sourceOf(wanted));
      messages = checked === null || checked.isCompatible ? [] : [checked.messages.join("; ") || "the registry gives no reason"];
    } else messages = await compareHere(registry, subject, pending, parse(sourceOf(wanted)), signal);
    problems.push(...messages.map((message) => `The schema for subject "${subject}" is incompatible: ${message}`));
    const mode = await modeOf(registry, subject, signal);
    if (mode !== "READWRITE") problems.push(`Subject "${subject}" accepts no new schema, because its mode is ${mode}`);
    return { isFirst: latest === null && pending.length === 0, problems, subjects };
  } catch (error) {
    if (!(error instanceof SchemaError || (error instanceof SchemaRegistryError && error.status === INVALID_SCHEMA))) throw error;
    return { isFirst: true, problems: [`The schema for subject "${subject}" is invalid: ${error.message}`], subjects: [] };
  }
}

/** Registering has no dry run. A request without a schema registers nothing, and a registry checks the permission before the body. */
async function findDenial(registry: SchemaRegistry, subject: string, signal?: AbortSignal): Promise<string | null> {
  try {
    await registry.call("POST", `/subjects/${encodeURIComponent(subject)}/versions`, {}, { signal });
  } catch (error) {
    if (!(error instanceof SchemaRegistryError)) throw error;
    if (error.status === UNAUTHORIZED || error.status === FORBIDDEN) return `You may not add to subject "${subject}". ${error.message}`;
  }
  return null;
}

/** Some registries have no modes, or do not show them to every user. */
async function modeOf(registry: SchemaRegistry, subject: string, signal?: AbortSignal): Promise<string> {
  const path = `/mode/${encodeURIComponent(subject)}?defaultToGlobal=true`;
  const answer = await registry.call<{ mode?: string } | null>("GET", path, undefined, { signal }).catch((error: unknown) => {
    if (error instanceof SchemaRegistryError) return null;
    throw error;
  });
  return answer?.mode ?? "READWRITE";
}

/** Schemas with references are not compared. */
function meansTheSame(wanted: SchemaSetup, registered: RegistrySchema): boolean {
  if (wanted.type !== registered.type || (wanted.references ?? []).length + registered.references.length > 0) return false;
  return parse(sourceOf(wanted)).normalized() === parse({ ...registered, references: [] }).normalized();
}

/** A registry cannot check a schema whose references or predecessors it does not have yet. */
async function compareHere(
  registry: SchemaRegistry,
  subject: string,
  pending: readonly SchemaSetup[],
  next: ParsedSchema,
  signal?: AbortSignal,
): Promise<string[]> {
  const earlier = [
    ...((await registry.versions(subject, { signal }).catch(nullIfNotRegistered)) ?? []).toSorted((a, b) => a - b),
    ...pending,
  ];
  if (earlier.length === 0) return [];
  const { compatibilityLevel: level = "", compatibilityPolicy } = await registry.config(subject, { signal });
  if (level === "NONE") return [];
  const policy: CompatibilityPolicy = compatibilityPolicy ?? next.defaultPolicy ?? "STRICT";
  const messages: string[] = [];
  for (const each of level.endsWith("_TRANSITIVE") ? earlier : earlier.slice(-1)) {
    const old = parse(
      typeof each === "number"
        ? await registry.withReferences(await registry.version(subject, each, { signal }), { signal })
        : sourceOf(each),
    );
    if (old.type !== next.type) return [`an earlier version has the type ${old.type}`];
    if (!level.startsWith("FORWARD")) messages.push(...next.incompatibilities(old, policy).map(({ message }) => message));
    if (!level.startsWith("BACKWARD")) messages.push(...old.incompatibilities(next, policy).map(({ message }) => message));
  }
  return messages;
}

function find(
  registry: SchemaRegistry,
  subject: string,
  wanted: SchemaSetup,
  { autoRegister, signal = new AbortController().signal }: { autoRegister: boolean; signal: AbortSignal | undefined },
): Promise<SubjectVersion> {
  const referenceSubjects = Object.fromEntries(allReferences(wanted).map(({ name, subject = name }) => [name, subject]));
  const options = { autoRegister, signal, referenceSubjects, normalize: wanted.normalize ?? false, isInKeyBytes: false };
  return findOrRegister(registry, subject, ownSchemaOf(wanted), options);
}

function ownSchemaOf(wanted: SchemaSetup): OwnSchema {
  const references = (wanted.references ?? []).map((each) => ({ name: each.name, schema: ownSchemaOf(each) }));
  return { type: wanted.type, text: textOf(wanted), references };
}

function sourceOf(wanted: SchemaSetup): SchemaSource {
  const texts = new Map(allReferences(wanted).map((each) => [each.name, textOf(each)]));
  return { type: wanted.type, text: textOf(wanted), references: Array.from(texts, ([name, text]) => ({ name, text })) };
}

/** Each comes after those that it needs. */
function allReferences({ references = [] }: SchemaSetup): NonNullable<SchemaSetup["references"]> {
  return references.flatMap((each) => [...allReferences(each), each]);
}

function textOf({ schema }: SchemaSetup): string {
  return typeof schema === "string" ? schema : JSON.stringify(schema);
}

function parse(source: SchemaSource): ParsedSchema {
  return parseSchema(source, { lenient: true });
}

function nullIfNotRegistered(error: unknown): null {
  if (isNotRegistered(error)) return null;
  throw error;
}
