import { type Clock, delay } from "@ottla/host";
import { type SchemaCatalog, type SchemaChange, SchemaChangeRefused, type SchemaChangeResult, type SchemaRefusal } from "@ottla/metadata";
import { type pb, ProtocolError } from "@ottla/protocol";
import { RegistryError } from "./errors.ts";

/** The registry's state, as a broker provides it. */
export interface SchemaStore {
  /** May be behind. */
  readonly catalog: SchemaCatalog;
  /** Includes everything that was committed before the call.
   * @throws ProtocolError */
  latest(signal: AbortSignal): Promise<SchemaCatalog>;
  /** @throws SchemaChangeRefused, ProtocolError */
  change(change: SchemaChange, signal: AbortSignal, requester?: pb.Requester): Promise<SchemaChangeResult>;
}

/** Together long enough for an election of the controllers. */
const CATCH_UP_ATTEMPTS = 4;
const CATCH_UP_PAUSE_MS = 500;

const errorByRefusal = {
  stale: "UNAVAILABLE",
  limit: "NOT_PERMITTED",
  "invalid-subject": "INVALID_SUBJECT",
  invalid: "INVALID_SCHEMA",
  "reference-not-found": "INVALID_SCHEMA",
  taken: "NOT_PERMITTED",
  "subject-not-found": "SUBJECT_NOT_FOUND",
  "version-not-found": "VERSION_NOT_FOUND",
  "already-deleted": "SUBJECT_SOFT_DELETED",
  "not-soft-deleted": "SUBJECT_NOT_SOFT_DELETED",
  referenced: "REFERENCE_EXISTS",
} as const satisfies Record<SchemaRefusal, RegistryError["kind"]>;

/** How one request reads and changes the registry's state. */
export class StoreAccess {
  readonly #store: SchemaStore;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  readonly #requester: pb.Requester | undefined;

  constructor(store: SchemaStore, clock: Clock, signal: AbortSignal, requester?: pb.Requester) {
    this.#store = store;
    this.#clock = clock;
    this.#signal = signal;
    this.#requester = requester;
  }

  /** What this node knows, without asking the controllers. */
  get known(): SchemaCatalog {
    return this.#store.catalog;
  }

  /** @throws RegistryError UNAVAILABLE */
  latest(): Promise<SchemaCatalog> {
    return this.#read((catalog) => catalog, null);
  }

  /**
   * For what only a deletion can change, such as the id of a registered schema. Without the controllers, `read` gets what this node knows,
   * and then counts only if it succeeds: what the node does not know may still exist.
   */
  lasting<T>(read: (catalog: SchemaCatalog, isLatest: boolean) => T | Promise<T>): Promise<T> {
    return this.#read(
      (catalog) => read(catalog, true),
      (catalog) => read(catalog, false),
    );
  }

  /** @returns null if the change's basis is outdated
   * @throws RegistryError */
  async tryChange(change: SchemaChange): Promise<SchemaChangeResult | null> {
    try {
      return await this.#store.change(change, this.#signal, this.#requester);
    } catch (cause) {
      if (cause instanceof ProtocolError)
        throw new RegistryError("UNAVAILABLE", `The change may or may not have been stored: ${cause.message}`, { cause });
      if (!(cause instanceof SchemaChangeRefused)) throw cause;
      if (cause.reason === "stale") return null;
      const isOneVersion = change.kind === "delete" && change.version !== undefined;
      if (isOneVersion && cause.reason === "already-deleted") throw new RegistryError("VERSION_SOFT_DELETED", cause.message);
      if (isOneVersion && cause.reason === "not-soft-deleted") throw new RegistryError("VERSION_NOT_SOFT_DELETED", cause.message);
      throw new RegistryError(errorByRefusal[cause.reason], cause.message);
    }
  }

  /** Makes the change that `decide` derives from the latest state, and decides again if another request has come between. */
  async change(decide: (catalog: SchemaCatalog) => SchemaChange): Promise<SchemaChangeResult> {
    for (;;) {
      const result = await this.tryChange(decide(await this.latest()));
      if (result !== null) return result;
    }
  }

  async #read<T>(read: Reader<T>, readKnown: Reader<T> | null): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      const latest = await this.#store.latest(this.#signal).catch((error: unknown) => {
        if (error instanceof ProtocolError) return error;
        throw error;
      });
      if (!(latest instanceof ProtocolError)) return read(latest);
      try {
        if (readKnown !== null) return await readKnown(this.known);
      } catch (error) {
        if (!(error instanceof RegistryError)) throw error;
      }
      if (attempt === CATCH_UP_ATTEMPTS) throw new RegistryError("UNAVAILABLE", latest.message, { cause: latest });
      await delay(this.#clock, CATCH_UP_PAUSE_MS, this.#signal);
    }
  }
}

type Reader<T> = (catalog: SchemaCatalog) => T | Promise<T>;
