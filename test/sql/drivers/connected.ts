import type { Database } from "@ottla/sql";
import type { Connected } from "../servers/drivers.ts";

/** Only the adapter decides the type of `tx`, so the compiler checks that it is the library's. */
export function connected<Tx>(
  database: Database<Tx>,
  pool: unknown,
  transaction: (work: (tx: NoInfer<Tx>) => Promise<unknown>) => Promise<unknown>,
  query: (tx: NoInfer<Tx>, sql: string) => Promise<unknown>,
  prepareInsert: (tx: NoInfer<Tx>) => (id: number) => unknown,
  close: () => unknown,
): Connected {
  return { database, pool, transaction, query, prepareInsert, [Symbol.asyncDispose]: async () => void (await close()) } as Connected;
}
