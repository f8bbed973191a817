import type { BrokerRegistry } from "../brokers/broker.ts";
import type { TestRegistry } from "../brokers/test-registry.ts";
import { pollUntil } from "../operations/waiting.ts";

type Catalog = BrokerRegistry["store"]["catalog"];
type Version = NonNullable<ReturnType<Catalog["version"]>> & { readonly schema: NonNullable<ReturnType<Catalog["schema"]>> };

interface Snapshot {
  /** By path. */
  readonly versions: ReadonlyMap<string, Version>;
  /** As JSON, by subject; null is the whole registry. */
  readonly settings: ReadonlyMap<string | null, string>;
}

const TIMEOUT_MS = 10_000;
const NO_SETTINGS = "{}";

/** Removes what a test has added to the schema registry. What is set up between tests, as in a `beforeAll` hook, stays. */
export class TestSchemas {
  readonly #registry: TestRegistry;
  #atStart: Snapshot = { versions: new Map(), settings: new Map() };
  #atEnd: Snapshot | null = null;

  constructor(registry: TestRegistry) {
    this.#registry = registry;
  }

  /** Whether {@link endTest} needs running brokers. */
  get wereChanged(): boolean {
    return this.#registry.wasChanged;
  }

  /** Makes a reset return to what the registry has now. */
  async keepPresent(): Promise<void> {
    if (!this.wereChanged) return;
    this.#registry.wasChanged = false;
    this.#atStart = await this.#snapshot();
  }

  /** Without this call, a test lasts until the next one starts. */
  async endTest(): Promise<void> {
    this.#atEnd = this.wereChanged ? await this.#snapshot() : this.#atStart;
  }

  async reset(): Promise<void> {
    const [before, atEnd] = [this.#atStart, this.#atEnd];
    this.#atEnd = null;
    if (!this.wereChanged) return;
    this.#registry.wasChanged = false;
    const now = await this.#snapshot();
    const after = atEnd ?? now;
    const wanted = {
      versions: undone(before.versions, after.versions, now.versions),
      settings: undone(before.settings, after.settings, now.settings),
    };
    if (!isSame([[...wanted.versions], [...wanted.settings]], [[...now.versions], [...now.settings]])) await this.#replace(now, wanted);
    this.#atStart = await this.#snapshot();
  }

  /** Only clearing makes versions begin at 1 again. What stays is then imported with its ids. */
  async #replace(now: Snapshot, wanted: Snapshot): Promise<void> {
    const { store, removedIds } = this.#registry;
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    for (const version of now.versions.values()) this.#keepReadable(version, now);
    for (const { subject, schema } of now.versions.values())
      removedIds.set(subject, (removedIds.get(subject) ?? new Set()).add(schema.id).add(schema.guid));
    await store.change({ kind: "clear" }, signal);
    const restored = new Map<string, Version>();
    const restore = async (path: string): Promise<void> => {
      const each = wanted.versions.get(path) ?? now.versions.get(path);
      if (each === undefined || restored.has(path)) return;
      restored.set(path, each);
      const { subject, version, schema } = each;
      for (const reference of schema.references) await restore(pathOf(reference));
      const basis = (await store.latest(signal)).basis(subject, schema.references);
      await store.change({ kind: "register", subject, schema, basis, imported: { id: schema.id, guid: schema.guid, version } }, signal);
    };
    for (const path of wanted.versions.keys()) await restore(path);
    for (const { subject, version, deleted } of [...restored.values()].toSorted((a, b) => b.id - a.id))
      if (deleted) await store.change({ kind: "delete", subject, version, permanent: false }, signal);
    for (const [subject, text] of wanted.settings) await store.change({ kind: "configure", subject, settings: JSON.parse(text) }, signal);
  }

  /** The next test may register other schemas as the same versions, so references are redirected to subjects that are named after ids.
   * @returns the name of that subject */
  #keepReadable({ schema: { id, guid, type, text, references } }: Version, now: Snapshot): string {
    const { removed } = this.#registry;
    const subject = `removed-by-reset-${id}`;
    if (removed.has(`/schemas/guids/${guid}`) && removed.has(`/schemas/ids/${id}`)) return subject;
    const redirected = references.flatMap((reference) => {
      const target = now.versions.get(pathOf(reference));
      return target === undefined ? [] : { name: reference.name, subject: this.#keepReadable(target, now), version: 1 };
    });
    const body = { subject, version: 1, id, guid, schemaType: type, schema: text, references: redirected };
    for (const path of [`/schemas/ids/${id}`, `/schemas/guids/${guid}`, pathOf(body)]) removed.set(path, body);
    return subject;
  }

  async #snapshot(): Promise<Snapshot> {
    const catalog = await pollUntil(
      TIMEOUT_MS,
      (signal) => this.#registry.store.latest(signal).catch(() => undefined),
      async () => "The schema registry cannot reach the controllers",
    );
    const versions = catalog
      .subjects()
      .flatMap((subject) => catalog.versions(subject))
      .flatMap((version) => {
        const schema = catalog.schema(version.id);
        return schema === undefined ? [] : [[pathOf(version), { ...version, schema }] as const];
      });
    const settings = [null, ...this.#registry.configuredSubjects].map((each) => [each, JSON.stringify(catalog.settings(each))] as const);
    return { versions: new Map(versions), settings: new Map(settings.filter(([, text]) => text !== NO_SETTINGS)) };
  }
}

/** The present items without the changes between `before` and `after`. What has changed again since then stays. */
function undone<K, V>(before: ReadonlyMap<K, V>, after: ReadonlyMap<K, V>, now: ReadonlyMap<K, V>): Map<K, V> {
  return new Map(
    [...new Set([...now.keys(), ...before.keys()])].flatMap((key) => {
      const value = (isSame(after.get(key), now.get(key)) ? before : now).get(key);
      return value === undefined ? [] : [[key, value] as const];
    }),
  );
}

function isSame(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

function pathOf({ subject, version }: Pick<Version, "subject" | "version">): string {
  return `/subjects/${encodeURIComponent(subject)}/versions/${version}`;
}
