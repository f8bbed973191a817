import { BoundedMap } from "@ottla/runtime";
import { SchemaError, ValueError } from "../formats/errors.ts";
import type { SchemaSource } from "../formats/schema.ts";
import { isNotRegistered, reworded, SchemaRegistryError } from "./errors.ts";
import { SchemaMap } from "./schema-map.ts";
import type { SchemaId, SchemaRegistry } from "./schema-registry.ts";
import { SharedRequests } from "./shared-requests.ts";

const MAX_FAILURES = 10_000;
/** An unknown id is asked for again after this long, because it may have been imported since. */
const FAILURE_MS = 10_000;
const FORBIDDEN = 403;

/** For a reader that needs the writer's schema only for a check. */
export interface SchemaFallback<T> {
  /** What stands in for a schema that the registry does not have, or forbids. */
  substitute(why: string): T;
  /** A sentence that ends every other error. */
  readonly advice: string;
}

interface Failure<T> {
  readonly message: string;
  readonly substitute: T | undefined;
  readonly atMs: number;
}

/** The schemas that records name, each turned into a `T`. An id is fetched once for each subject, which decides its context. */
export class SchemaCache<T> {
  readonly #registry: SchemaRegistry;
  readonly #make: (source: SchemaSource) => T;
  readonly #fallback: SchemaFallback<T> | undefined;
  readonly #known = new SchemaMap<T>();
  /** Apart from the known ones, so that records with random bytes for an id do not push those out. */
  readonly #failures = new BoundedMap<string, Failure<T>>(MAX_FAILURES);
  readonly #requests = new SharedRequests<string, void>();
  /** Most records have the schema of the one before, and building a key for each would slow them down. */
  #last = { id: -1 as SchemaId, subject: "", key: "" };

  /** @param make may throw a SchemaError */
  constructor(registry: SchemaRegistry, make: (source: SchemaSource) => T, fallback?: SchemaFallback<T>) {
    this.#registry = registry;
    this.#fallback = fallback;
    this.#make = make;
  }

  /** Whether `get` needs no `fetch` first. */
  has(id: SchemaId, subject: string): boolean {
    const key = this.#keyOf(id, subject);
    return this.#known.has(key) || performance.now() - (this.#failures.get(key)?.atMs ?? -Infinity) < FAILURE_MS;
  }

  /** @throws ValueError if the registry has no such schema, or none that can be used */
  get(id: SchemaId, subject: string): T {
    const key = this.#keyOf(id, subject);
    const known = this.#known.get(key);
    if (known !== undefined) return known;
    const failure = this.#failures.get(key);
    if (failure?.substitute !== undefined) return failure.substitute;
    throw new ValueError(failure?.message ?? `Schema ${id} has not been fetched`);
  }

  /** Resolves also if the schema is unknown or invalid: that is a fault of the record, and `get` reports it.
   * @throws SchemaRegistryError if the registry does not say */
  fetch(id: SchemaId, subject: string, signal: AbortSignal | undefined): Promise<void> {
    if (this.has(id, subject)) return Promise.resolve();
    return this.#requests.run(this.#keyOf(id, subject), (shared) => this.#load(id, subject, shared), signal);
  }

  #keyOf(id: SchemaId, subject: string): string {
    if (this.#last.id !== id || this.#last.subject !== subject) this.#last = { id, subject, key: `${id} ${subject}` };
    return this.#last.key;
  }

  async #load(id: SchemaId, subject: string, signal: AbortSignal): Promise<void> {
    const key = this.#keyOf(id, subject);
    try {
      const source = await this.#registry.withReferences(await this.#registry.schema(id, { subject, signal }), { signal });
      this.#known.add(key, source, this.#make(source));
    } catch (error) {
      if (error instanceof SchemaError) return this.#fail(key, this.#advised(`Cannot read a record of schema ${id}: ${error.message}`));
      const unknown = `The record names schema ${id}, which the registry does not have`;
      if (isNotRegistered(error)) return this.#fail(key, unknown, this.#fallback?.substitute(unknown));
      if (this.#fallback === undefined || !(error instanceof SchemaRegistryError)) throw error;
      if (error.status !== FORBIDDEN) throw reworded(error, this.#advised(error.message));
      const forbidden = `Cannot read schema ${id}. ${error.message}`;
      this.#fail(key, forbidden, this.#fallback.substitute(forbidden));
    }
  }

  #advised(message: string): string {
    return this.#fallback === undefined ? message : `${message.replace(/\.$/, "")}. ${this.#fallback.advice}`;
  }

  #fail(key: string, message: string, substitute?: T): void {
    this.#failures.set(key, { message, substitute, atMs: performance.now() });
  }
}
