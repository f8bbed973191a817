import { Database } from "../database.ts";
import type { Adapter, Row, Value } from "../sql/adapter.ts";
import { intercept, sendsSettled } from "../sql/open-transactions.ts";
import type { TableOptions } from "../sql/tables.ts";
import { requireShape } from "./shapes.ts";

const BEGINS = /^\s*(begin|start transaction)\b/i;
/** Matches statements that may end a transaction. A false match is harmless: later sends only ask the server whether it is still open. */
const MAY_END = /\b(commit|rollback|abort)\b|(^|[;/])\s*end\b/i;

interface PgClient {
  query(sql: string, values?: Value[]): Promise<{ rows: Row[] }>;
  getTransactionStatus?(): string | null;
  release(destroy?: boolean): void;
  on(event: "error", listener: () => void): unknown;
  off(event: "error", listener: () => void): unknown;
}

/** For a `Pool` of pg. */
export function fromPg<Tx extends PgClient>(
  pool: { connect(): Promise<Tx>; connect(callback: never): void; readonly totalCount: number },
  options?: TableOptions,
): Database<Tx> {
  requireShape(pool, "totalCount", "fromPg", "a Pool of pg, not a Client");
  const events = pool as Partial<NodeJS.EventEmitter>;
  events.off?.("acquire", queueOf).on("acquire", queueOf);
  const adapter: Adapter<Tx> = {
    dialect: "postgres",
    async transaction(callback) {
      const client = await pool.connect();
      // Without a listener, the error event of a lost connection would end the process. The event can be ignored, because the next query
      // fails too.
      const ignore = (): void => {};
      client.on("error", ignore);
      try {
        await queueOf(client).query("begin", []);
        const result = await callback(client);
        await queueOf(client).query("commit", []);
        client.off("error", ignore);
        client.release();
        return result;
      } catch (error) {
        // Closing rolls back, and unlike ROLLBACK does not wait for a query that hangs.
        client.release(true);
        throw error;
      }
    },
    query: async (client, sql, values) => (await queueOf(client).query(sql, values)).rows,
    isTransaction: (tx) => !("totalCount" in tx) && queueOf(tx).isInTransaction,
  };
  return new Database(adapter, options);
}

const queues = new WeakMap<PgClient, QueryQueue>();

function queueOf(client: PgClient): QueryQueue {
  const queue = queues.get(client) ?? new QueryQueue(client);
  queues.set(client, queue);
  return queue;
}

/**
 * Runs our queries and the application's queries on one client in the order of the calls, because pg 9 has no queue of its own. While none
 * of our queries waits or runs, the application's queries are passed on immediately.
 */
class QueryQueue {
  readonly #client: PgClient;
  readonly #query: PgClient["query"];
  #all: Promise<unknown> = Promise.resolve();
  #unsettled = 0;
  /** How many of the unsettled queries are ours, or were called behind one of ours. */
  #queued = 0;
  /** Whether a statement that may end the transaction has been called. The client's transaction status shows that only once it has run. */
  #mayHaveEnded = false;
  /** Settles when the sends that began before a COMMIT have settled. Until then, the COMMIT and the application's later queries wait. */
  #sends: Promise<unknown> | null = null;

  constructor(client: PgClient) {
    this.#client = client;
    this.#query = client.query.bind(client);
    intercept(client, "query", (call, args) => {
      const [query] = args;
      const { text = query, submit, callback } = Object(query);
      this.#note(String(text));
      const run = (): Promise<unknown> => this.#run(async () => call(args), { isOurs: false });
      const inTurn = (): Promise<unknown> => (this.#sends === null ? run() : this.#sends.then(run));
      if (![submit, callback, args.at(-1)].some((each) => typeof each === "function")) return inTurn();
      if (this.#sends === null && this.#queued === 0) return call(args);
      // A cursor, or a query with a callback, delivers its result without a promise. So we queue it, and return what pg would return.
      void inTurn();
      return submit === undefined ? undefined : query;
    });
  }

  get isInTransaction(): boolean | undefined {
    // A COMMIT is being held back. A new send is rejected, because its statements would overtake that COMMIT.
    if (this.#sends !== null) return false;
    const status = this.#client.getTransactionStatus?.();
    return status !== "I" && (status === undefined || this.#mayHaveEnded ? undefined : true);
  }

  query(sql: string, values: Value[]): Promise<{ rows: Row[] }> {
    this.#note(sql);
    return this.#run(async () => this.#query(sql, values), { isOurs: true });
  }

  #note(sql: string): void {
    if (BEGINS.test(sql)) this.#mayHaveEnded = false;
    if (!MAY_END.test(sql)) return;
    this.#mayHaveEnded = true;
    if (this.#sends !== null || !/^\s*commit\b/i.test(sql)) return;
    this.#sends = sendsSettled(this.#client);
    void this.#sends?.then(() => (this.#sends = null));
  }

  #run<T>(start: () => Promise<T>, { isOurs }: { isOurs: boolean }): Promise<T> {
    const isQueued = isOurs || this.#queued > 0;
    const result = isQueued && this.#unsettled > 0 ? this.#all.then(start) : start();
    this.#all = Promise.allSettled([this.#all, result]).then(() => {});
    this.#unsettled++;
    if (isQueued) this.#queued++;
    return result.finally(() => {
      this.#unsettled--;
      if (isQueued) this.#queued--;
    });
  }
}
