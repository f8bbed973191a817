import type { CapturedSchema, DecodedRecord } from "@ottla/records";
import type { SchemaRegistry } from "@ottla/schemas";

/** Writes the schemas of captured records into the capture, because their ids mean nothing to a test's registry. */
export class SavedSchemas {
  readonly #registry: SchemaRegistry;
  readonly #signal: AbortSignal;
  readonly #saved = new Set<string>();

  constructor(registry: SchemaRegistry, signal: AbortSignal) {
    this.#registry = registry;
    this.#signal = signal;
  }

  /** A line for each schema of the record that has none yet, after the lines of those that it refers to. */
  async *linesFor({ topic, decoded }: DecodedRecord): AsyncGenerator<string> {
    for (const part of ["key", "value"] as const) {
      const label = decoded?.[part]?.schema;
      if (label === undefined) continue;
      const { id, subject = `${topic}-${part}`, version = null } = label;
      // In a registry with contexts, an id can mean another schema in each topic, and in its keys and values.
      if (!this.#isNew(["id", id, topic, part])) continue;
      const schema = await this.#registry.schema(id, { subject: `${topic}-${part}`, signal: this.#signal });
      for await (const capturedSchema of this.#withReferences({ id, subject, version, part, ...schema }))
        yield `${JSON.stringify({ topic, capturedSchema })}\n`;
    }
  }

  async *#withReferences(schema: CapturedSchema): AsyncGenerator<CapturedSchema> {
    for (const { subject, version } of schema.references) {
      if (!this.#isNew(["version", subject, version])) continue;
      const { id, type, text, references } = await this.#registry.version(subject, version, { signal: this.#signal, deleted: true });
      yield* this.#withReferences({ id, subject, version, type, text, references });
    }
    yield schema;
  }

  #isNew(parts: readonly unknown[]): boolean {
    return this.#saved.size < this.#saved.add(JSON.stringify(parts)).size;
  }
}
