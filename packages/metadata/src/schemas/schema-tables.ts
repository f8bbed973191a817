import type { pb } from "@ottla/protocol";
import { asBuffer, hashOf } from "@ottla/runtime";
import { setOrDelete } from "../facts/facts.ts";
import type { SchemaCatalog, SchemaContent, StoredSchema, SubjectSettings, SubjectVersion } from "./catalog.ts";

type Schema = StoredSchema & { readonly fingerprint: string };

/** The lookup tables over the records of the schema registry. */
export class SchemaTables implements SchemaCatalog {
  ids: pb.SchemaIdsRecord = { lastId: 0, forgottenId: 0 };
  /** The fingerprints of permanently deleted schemas, by id. */
  readonly deleted = new Map<number, string>();
  /** By subject; "" has the settings of the whole registry. */
  readonly subjectRecords = new Map<string, pb.SubjectRecord>();
  readonly #schemas = new Map<number, Schema>();
  readonly #versions = new Map<string, SubjectVersions>();
  readonly #idsByFingerprint = new SetsByKey<string, number>();
  readonly #idsByGuid = new SetsByKey<string, number>();
  readonly #idsByReference = new SetsByKey<string, number>();
  readonly #uses = new SetsByKey<number, SubjectVersion>();
  #versionCount = 0;
  #bytes = 0;

  get lastId(): number {
    return this.ids.lastId;
  }

  get totals(): SchemaCatalog["totals"] {
    return { schemas: this.#schemas.size, versions: this.#versionCount, bytes: this.#bytes };
  }

  /** The subjects that have versions, including soft-deleted ones. */
  get subjectCount(): number {
    return this.#versions.size;
  }

  subjects(): string[] {
    return [...this.#versions.keys()].toSorted();
  }

  versions(subject: string): readonly SubjectVersion[] {
    const versions = this.#versions.get(subject);
    return versions ? (versions.sorted ??= [...versions.byNumber.values()].toSorted((a, b) => a.version - b.version)) : [];
  }

  version(subject: string, version: number): SubjectVersion | undefined {
    return this.#versions.get(subject)?.byNumber.get(version);
  }

  schemaIds(): Iterable<number> {
    return this.#schemas.keys();
  }

  schema(id: number): Schema | undefined {
    return this.#schemas.get(id);
  }

  schemaByGuid(guid: string): Schema | undefined {
    return this.#schemasOf(this.#idsByGuid.get(guid.toLowerCase()))[0];
  }

  find(content: SchemaContent): Schema[] {
    return this.withFingerprint(this.fingerprint(content));
  }

  withFingerprint(fingerprint: string): Schema[] {
    return this.#schemasOf(this.#idsByFingerprint.get(fingerprint));
  }

  /** Covers the contents of the referenced schemas too, so that it means the same in every registry. */
  fingerprint({ type, text, references }: Omit<SchemaContent, "type"> & { readonly type: string }): string {
    const resolved = references.map(({ name, subject, version }) => {
      const referenced = this.#schemas.get(this.version(subject, version)?.id ?? 0);
      return [name, subject, version, referenced?.fingerprint ?? ""];
    });
    return hash(JSON.stringify([type, resolved]) + text);
  }

  usesOf(id: number): SubjectVersion[] {
    return [...this.#uses.get(id)].toSorted((a, b) => (a.subject === b.subject ? a.version - b.version : a.subject < b.subject ? -1 : 1));
  }

  useCount(id: number): number {
    return this.#uses.get(id).size;
  }

  referencedBy(subject: string, version: number): number[] {
    return [...this.#idsByReference.get(referenceKey({ subject, version }))].toSorted((a, b) => a - b);
  }

  isRegistered(subject: string, idOrGuid: number | string): boolean {
    const versions = this.#versions.get(subject);
    if (!versions) return false;
    const ids = (versions.ids ??= new Set(this.versions(subject).map(({ id }) => id)));
    if (typeof idOrGuid === "number") return ids.has(idOrGuid);
    for (const id of this.#idsByGuid.get(idOrGuid)) if (ids.has(id)) return true;
    return false;
  }

  settings(subject: string | null): SubjectSettings {
    return (subject === "" ? undefined : this.subjectRecords.get(subject ?? "")?.settings) ?? {};
  }

  basis(subject: string, references: SchemaContent["references"] = []): string {
    const versions = [...this.versions(subject), ...references.map((each) => this.version(each.subject, each.version))];
    const settings = [this.settings(subject), this.settings(null)];
    return hash(
      JSON.stringify([
        versions.map((each) => each && [each.version, each.id, each.deleted]),
        settings.map(({ compatibility, compatibilityPolicy, normalize, mode }) => [compatibility, compatibilityPolicy, normalize, mode]),
      ]),
    );
  }

  applySchema(before: pb.SchemaRecord | null, after: pb.SchemaRecord | null): void {
    if (before) this.#indexSchema(before, false);
    if (after) this.#indexSchema(after, true);
  }

  applyVersion({ subject, version }: pb.SubjectVersionRecord, after: pb.SubjectVersionRecord | null): void {
    const byNumber = this.#versions.get(subject)?.byNumber ?? new Map<number, SubjectVersion>();
    const before = byNumber.get(version);
    if (before) this.#uses.update(before.id, before, false);
    if (after) this.#uses.update(after.id, after, true);
    this.#versionCount += (after ? 1 : 0) - (before ? 1 : 0);
    setOrDelete(byNumber, version, after);
    setOrDelete(this.#versions, subject, byNumber.size > 0 ? { byNumber, sorted: null, ids: null } : null);
  }

  #indexSchema(record: pb.SchemaRecord, present: boolean): void {
    const { id } = record;
    setOrDelete(this.#schemas, id, present ? (record as Schema) : null);
    this.#bytes += (present ? 1 : -1) * contentBytes(record);
    this.#idsByFingerprint.update(record.fingerprint, id, present);
    this.#idsByGuid.update(record.guid, id, present);
    for (const reference of record.references) this.#idsByReference.update(referenceKey(reference), id, present);
  }

  #schemasOf(ids: Iterable<number>): Schema[] {
    return [...ids].toSorted((a, b) => a - b).flatMap((id) => this.#schemas.get(id) ?? []);
  }
}

/** What a schema counts against the limit on the registry's bytes. */
export function contentBytes({ text, references }: Pick<SchemaContent, "text" | "references">): number {
  return references.reduce((sum, { name, subject }) => sum + Buffer.byteLength(name) + Buffer.byteLength(subject), Buffer.byteLength(text));
}

interface SubjectVersions {
  readonly byNumber: Map<number, SubjectVersion>;
  /** This and the next are computed when they are first needed after a change. */
  sorted: readonly SubjectVersion[] | null;
  ids: ReadonlySet<number> | null;
}

const referenceKey = ({ subject, version }: pb.RemoveSubjectVersionRecord): string => `${version}/${subject}`;
const hash = (text: string): string => asBuffer(hashOf("sha256", Buffer.from(text))).toString("hex", 0, 16);
const NONE: ReadonlySet<never> = new Set();

class SetsByKey<Key, Value> {
  readonly #sets = new Map<Key, Set<Value>>();

  get(key: Key): ReadonlySet<Value> {
    return this.#sets.get(key) ?? NONE;
  }

  update(key: Key, value: Value, present: boolean): void {
    const set = this.#sets.get(key) ?? new Set<Value>();
    if (present) set.add(value);
    else set.delete(value);
    setOrDelete(this.#sets, key, set.size > 0 ? set : null);
  }
}
