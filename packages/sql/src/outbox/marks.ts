// A send of several statements begins with a mark, which a rollback removes, and inserts its rows only while that exists. A mark must not
// disturb the application's transaction: it starts no snapshot, and reads nothing that other transactions write.
import { SqlError } from "../errors.ts";
import type { Executor } from "../sql/executor.ts";
import { describe, hasCode, isDenied } from "../sql/failures.ts";

const NOT_AWAITED = "A transaction has committed without all records of an outbox.send, which failed or was not awaited. Delete this row";
/** Each statement copies the setting that has its mark, so thousands of parallel sends must not share one. */
const SETTINGS = 256n;

export interface Mark {
  /** Whether it was placed in a transaction, unless `remove` tells that. */
  confirm(): Promise<boolean>;
  /** The rows of an INSERT, which has no effect without the mark. */
  guard(tuples: readonly string[]): string;
  /** @returns false if an INSERT may have had no effect, without failing */
  remove(): Promise<boolean>;
}

/** Its statement goes to the driver within the call.
 * @param token random, and from 1 to 2^62 */
export function placeMark<Tx>(sql: Executor<Tx>, tx: Tx, token: bigint, nowMs: number): Promise<Mark> {
  if (sql.adapter.dialect === "postgres") return settingMark(sql, tx, token);
  return rowMark(sql, tx, -token, nowMs).catch((error: unknown) => (isDenied(error) ? probesOnly(sql, tx) : Promise.reject(error)));
}

/** Part of a setting that ends with the transaction, and so at once without one. */
async function settingMark<Tx>(sql: Executor<Tx>, tx: Tx, id: bigint): Promise<Mark> {
  const setting = `'ottla.sends_${id % SETTINGS}'`;
  const tokens = `coalesce(current_setting(${setting}, true), '')`;
  const token = `' ${id};'`;
  const set = (value: string): string => `select set_config(${setting}, ${value}, true) is null as unset`;
  const isPlaced = `strpos(${tokens}, ${token}) > 0`;
  // This row only gives the placeholders their types.
  const types = "null::text, null::bytea, null::bytea, null::text, null::bigint, null::bigint, null::bigint";
  await sql.query(tx, () => set(`${tokens} || ${token}`));
  return {
    confirm: async () => true,
    guard: (tuples) => `select * from (values (${[types, ...tuples].join("), (")})) v where column1 is not null and ${isPlaced}`,
    remove: async () => (await sql.query(tx, () => `${set(`replace(${tokens}, ${token}, '')`)} where ${isPlaced}`)).length > 0,
  };
}

/** A parked row without a topic. If it is committed and the rest of the send fails, it stays, and is reported. */
async function rowMark<Tx>(sql: Executor<Tx>, tx: Tx, id: bigint, nowMs: number): Promise<Mark> {
  const isMysql = sql.adapter.dialect === "mysql";
  const { outbox } = sql.names;
  const run = (statement: string): Promise<unknown> => sql.query(tx, () => statement);
  const columns = "id, topic, details, size_bytes, parked, created_ms, error";
  // Without the mark this has the rows null and 0: MySQL rejects two rows in every SQL mode, and SQLite rejects the null.
  const zero = `(select zero from (select max(0) as zero from ${outbox} where id = ${id} union select 0) mark order by zero)`;
  // REPLACE needs the privilege DELETE, and the subquery SELECT, so no mark is placed that could not be used and removed.
  const [verb, size] = isMysql ? ["replace", `(select n from (select count(*) as n from ${outbox} where false) none)`] : ["insert", "0"];
  await run(`${verb} into ${outbox} (${columns}) values (${id}, '', '', ${size}, 1, ${nowMs}, '${NOT_AWAITED}')`);
  return {
    confirm: () => (isMysql ? isInMysqlTransaction(run) : isInSqliteTransaction(run)),
    guard: (tuples) => `values (${tuples.map((tuple, at) => (at === 0 ? `${tuple} + ${zero}` : tuple)).join("), (")})`,
    remove: () => run(`${sql.syntax.deleteByIds(outbox)} where id = ${id}`).then(() => true),
  };
}

/** For a user of MySQL who may only INSERT. A transaction that ends between the two probes is noticed, but may leave the rows. */
function probesOnly<Tx>(sql: Executor<Tx>, tx: Tx): Mark {
  const confirm = (): Promise<boolean> => isInMysqlTransaction((statement) => sql.query(tx, () => statement));
  const fix = `Grant SELECT and DELETE on ${sql.tables.outbox}, which prevents that`;
  return {
    confirm,
    guard: (tuples) => `values (${tuples.join("), (")})`,
    async remove() {
      if (await confirm()) return true;
      throw new SqlError("INVALID_STATE", `The transaction has ended during outbox.send, and the records may be sent without it. ${fix}`);
    },
  };
}

async function isInMysqlTransaction(run: (sql: string) => Promise<unknown>): Promise<boolean> {
  try {
    await run("savepoint ottla_probe");
    await run("release savepoint ottla_probe");
    return true;
  } catch (error) {
    if (hasCode(error, /^1305$/)) return false;
    if (!hasCode(error, /^1295$/)) throw error;
    // The driver prepares each statement, which MySQL refuses for savepoints. This one fails within a transaction.
    return await run("set transaction read write").then(
      () => false,
      (refusal: unknown) => hasCode(refusal, /^1568$/) || Promise.reject(refusal),
    );
  }
}

function isInSqliteTransaction(run: (sql: string) => Promise<unknown>): Promise<boolean> {
  return run("begin").then(
    () => run("rollback").then(() => false),
    (error: unknown) => describe(error).includes("within a transaction") || Promise.reject(error),
  );
}
