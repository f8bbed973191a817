import { setMaxListeners } from "node:events";
import { Agent } from "node:http";
import type { Ottla } from "@ottla/client";
import type { Clock } from "@ottla/host";
import type { Plan } from "../program/plan.ts";
import type { Table } from "../dsl/table.ts";
import type { Windowed } from "../record.ts";
import type { RunSettings } from "../run-options.ts";
import { type TableReader, TableView, WindowView } from "./store-view.ts";
import { handlePublicQuery } from "./answer-page.ts";
import { handleProcessQuery } from "./answer-process.ts";
import type { Entry, TableQuery } from "./entries.ts";
import type { QueryListener } from "./listener.ts";
import { type LocalTasks, queryLocally } from "./local-part.ts";
import { PartitionOwners } from "./owners.ts";
import { queryAllPartitions } from "./read-anywhere.ts";
import { type AnyTable, type NamedTable, tablesOf } from "./tables.ts";
import { PROCESS_PATH } from "./wire.ts";

/** How many requests to one other process may be in flight; further ones wait. */
const MAX_REQUESTS = 32;

export interface QueriesOptions {
  readonly settings: RunSettings;
  /** The program's topology. */
  readonly plan: Plan;
  readonly clock: Clock;
  readonly ottla: Ottla;
  /** The tasks that run in this process, with their stores. */
  readonly local: LocalTasks;
  /** null without the option `listen`. This process then reads only its own partitions. */
  readonly listener: QueryListener | null;
}

/**
 * Answers queries of a program's tables: from this process and, if it listens, by HTTP from other processes of the program, web pages and
 * services.
 */
export class Queries implements AsyncDisposable {
  readonly #options: QueriesOptions;
  readonly #tables: ReadonlyMap<string, NamedTable>;
  /** Finds the process that has a partition. */
  readonly #owners: PartitionOwners;
  readonly #agent = new Agent({ keepAlive: true, maxSockets: MAX_REQUESTS });
  readonly #closing = new AbortController();

  constructor(options: QueriesOptions) {
    const { plan, clock, ottla, local, listener } = options;
    const program = options.settings.id;
    this.#options = options;
    setMaxListeners(0, this.#closing.signal); // each query in flight adds an abort listener
    this.#tables = tablesOf(plan);
    this.#owners = new PartitionOwners(ottla.admin(), program);
    const handlerOptions = { program, tables: this.#tables, local };
    // Other processes of the program send their queries to `PROCESS_PATH`. All other paths are for web pages and services.
    listener?.serve((request, url, signal) =>
      url.pathname === PROCESS_PATH
        ? handleProcessQuery(request, handlerOptions)
        : handlePublicQuery(request, url, {
            ...handlerOptions,
            nowMs: clock.wallMs(),
            read: (table, query) => this.#read(table, query, signal),
          }),
    );
  }

  /** Creates the read-only view that `App.store` returns.
   * @throws TypeError for a table that the program does not have */
  view(table: AnyTable): TableView<unknown, unknown> | WindowView<unknown, unknown> {
    const named = [...this.#tables.values()].find((each) => each.table.internals.step === table.internals.step);
    if (named === undefined)
      throw new TypeError("Cannot read a table that is not part of the program: include it in the program passed to run()");
    const read = (query: TableQuery): AsyncGenerator<Entry> => this.#read(named, query, this.#closing.signal);
    if (table.internals.windowsOf === undefined) return new TableView(table, read);
    return new WindowView(table as Table<unknown, Windowed<unknown>>, read as TableReader<unknown, Windowed<unknown>>, () =>
      this.#options.clock.wallMs(),
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort(new Error("the program was closed"));
    await this.#options.listener?.close();
    this.#agent.destroy();
  }

  #read(table: NamedTable, query: TableQuery, signal: AbortSignal): AsyncGenerator<Entry> {
    const { clock, local, listener, settings } = this.#options;
    if (listener === null) return queryLocally(table, query, local);
    const { id: program, requestTimeoutMs: timeoutMs, listen } = settings;
    return queryAllPartitions(table, query, {
      program,
      timeoutMs,
      clock,
      local,
      owners: this.#owners,
      agent: this.#agent,
      secret: listen?.secret,
      signal,
    });
  }
}
