import { type Clock, deadline, gauge, type Metric } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import { RegistryError } from "./errors.ts";
import { Query } from "./input.ts";
import { type Permissions, SubjectAccess } from "./permissions.ts";
import { route, SchemaText } from "./routes.ts";
import type { JobRunner } from "./schema-jobs.ts";
import { SchemaThread } from "./schema-thread.ts";
import { type SchemaStore, StoreAccess } from "./store.ts";

const REQUEST_TIMEOUT_MS = 30_000;

export interface RegistryRequest {
  readonly method: string;
  /** With its query, such as `/subjects/orders-value/versions?normalize=true`. */
  readonly path: string;
  /** Parsed JSON; undefined for none. */
  readonly body: unknown;
  readonly permissions: Permissions;
  /** Who sends the request, for the history of changes. */
  readonly requester?: pb.Requester;
  /** For the test kit: whether any subject takes the invalid Avro names and defaults that other registries hold. By default false. */
  readonly isLenient?: boolean;
  readonly signal: AbortSignal;
}

export interface RegistryResponse {
  readonly status: number;
  /** To be sent as JSON. */
  readonly body: unknown;
  /** Whether `body` is a string that is sent as it is: the text of a schema. */
  readonly isText?: boolean;
}

/** Answers the calls of Confluent's schema registry API. */
export class Registry {
  readonly #store: SchemaStore;
  readonly #clock: Clock;
  readonly #thread: JobRunner;
  readonly #countByStatus = new Map<number, number>();

  constructor(store: SchemaStore, clock: Clock, thread: JobRunner = new SchemaThread(clock)) {
    this.#store = store;
    this.#clock = clock;
    this.#thread = thread;
  }

  /** @throws the signal's reason */
  async answer(request: RegistryRequest): Promise<RegistryResponse> {
    const response = await this.#answer(request);
    this.#countByStatus.set(response.status, (this.#countByStatus.get(response.status) ?? 0) + 1);
    return response;
  }

  samples(): Metric[] {
    const values = [...this.#countByStatus].map(([status, value]) => ({ labels: { status: String(status) }, value }));
    const { versions, bytes } = this.#store.catalog.totals;
    return [
      { type: "counter", name: "ottla_registry_requests_total", help: "Calls of the schema registry, by HTTP status.", values },
      gauge("ottla_registry_checks", "Schemas that are being parsed or compared, or wait for it.", this.#thread.jobs),
      gauge("ottla_registry_versions", "Versions of all subjects, including soft-deleted ones.", versions),
      gauge("ottla_registry_bytes", "Size of all schemas in bytes.", bytes),
    ];
  }

  close(): Promise<void> {
    return this.#thread.close();
  }

  async #answer({
    method,
    path: target,
    body,
    permissions,
    requester,
    isLenient = false,
    signal: caller,
  }: RegistryRequest): Promise<RegistryResponse> {
    const [path = "", ...query] = target.split("?");
    const limit = deadline(this.#clock, REQUEST_TIMEOUT_MS, "The request", caller);
    const { signal } = limit;
    const store = new StoreAccess(this.#store, this.#clock, signal, requester);
    const call = {
      query: new Query(query.join("?")),
      body,
      access: new SubjectAccess(permissions),
      store,
      thread: this.#thread,
      isLenient,
      signal,
    };
    try {
      const result = await route(call, method, path);
      return result instanceof SchemaText ? { status: 200, body: result.text, isText: true } : { status: 200, body: result };
    } catch (error) {
      caller.throwIfAborted();
      if (signal.aborted)
        return failure(new RegistryError("UNAVAILABLE", `The request took more than ${REQUEST_TIMEOUT_MS} ms; try again`));
      if (error instanceof RegistryError) return failure(error);
      throw error;
    } finally {
      limit.cancel();
    }
  }
}

function failure({ status, code, message }: RegistryError): RegistryResponse {
  return { status, body: { error_code: code, message } };
}
