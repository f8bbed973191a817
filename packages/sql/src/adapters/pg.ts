import { Database } from "../database.ts";
import type { Adapter, Row, Value } from "../sql/adapter.ts";
import { intercept } from "../sql/open-transactions.ts";
import type { TableOptions } from "../sql/tables.ts";
import { requireShape } from "./shapes.ts";

const BEGINS = /(^|;|\*\/|\n)\s{0,99}(begin|start\s+transaction)\b/i;
const ENDS = /^\s*(commit|rollback|end|abort)(\s+(work|transaction))?[\s;]*(\/\*.*\*\/;?)?$/i;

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
      // Without a listener, a lost connection ends the process. The next query reports it.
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
 * Runs our queries on a client in turn with the application's, in the order of the calls, because pg 9 has no queue of its own. While none
 * of ours waits or runs, the application's pass straight through.
 */
class QueryQueue {
  readonly #client: PgClient;
  #all: Promise<unknown> = Promise.resolve();
  #unsettled = 0;
  /** Those of the unsettled queries that are ours, or were called behind one of ours. */
  #queued = 0;
  #isNextOurs = false;
  /** By the last BEGIN, COMMIT or ROLLBACK that was called. The server's status lags behind while that waits or runs. */
  #hasBegun: boolean | undefined;

  constructor(client: PgClient) {
    this.#client = client;
    intercept(client, "query", (call, args) => {
      const [query] = args;
      const { text = query, submit, callback } = Object(query);
      if (ENDS.test(String(text))) this.#hasBegun = false;
      else if (BEGINS.test(String(text))) this.#hasBegun = true;
      const returnsPromise = ![submit, callback, args.at(-1)].some((each) => typeof each === "function");
      return returnsPromise ? this.#run(async () => call(args)) : call(args);
    });
  }

  get isInTransaction(): boolean | undefined {
    const status = this.#client.getTransactionStatus?.();
    return status === undefined || this.#hasBegun === false ? this.#hasBegun : status !== "I";
  }

  query(sql: string, values: Value[]): Promise<{ rows: Row[] }> {
    this.#isNextOurs = true;
    return this.#client.query(sql, values);
  }

  #run(start: () => Promise<unknown>): Promise<unknown> {
    const isQueued = this.#isNextOurs || this.#queued > 0;
    this.#isNextOurs = false;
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
