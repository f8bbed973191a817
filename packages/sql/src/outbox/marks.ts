// The application's transaction may end in the middle of a send that takes several statements. So such a send first places a "mark": a
// small write in that transaction, which a rollback removes. The send inserts its rows only while the mark exists. A mark must not disturb
// the application's transaction: it starts no snapshot, and reads nothing that other transactions write.
import { SqlError } from "../errors.ts";
import type { Executor } from "../sql/executor.ts";
import { describe, hasCode, isDenied } from "../sql/failures.ts";

const NOT_AWAITED = "A transaction has committed without all records of an outbox.send, which failed or was not awaited. Delete this row";
/**
 * Postgres copies the whole value of a setting on each update. So the marks are spread over this many settings, or thousands of parallel
 * sends would take quadratic time.
 */
const SETTINGS = 256n;

export interface Mark {
  /**
   * Whether the mark was placed within a transaction. In Postgres it always resolves with true, and a missing transaction shows only when
   * `remove` returns false.
   */
  confirm(): Promise<boolean>;
  /** Returns the part of an INSERT that lists the rows, written so that nothing is inserted if the mark is gone. */
  guard(tuples: readonly string[]): string;
  /** @returns false if the mark was already gone. In that case an earlier INSERT of the send may have inserted nothing without failing */
  remove(): Promise<boolean>;
}

/**
 * Places a mark. The statement is passed to the driver before this function returns, and so before any later COMMIT or ROLLBACK.
 * @param token a random number from 1 to 2^52. After an insert with an id that is not a safe integer, every `run` of node:sqlite throws
 */
export function placeMark<Tx>(sql: Executor<Tx>, tx: Tx, token: bigint, nowMs: number): Promise<Mark> {
  if (sql.adapter.dialect === "postgres") return settingMark(sql, tx, token);
  return rowMark(sql, tx, -token, nowMs).catch((error: unknown) => (isDenied(error) ? probesOnly(sql, tx) : Promise.reject(error)));
}

/**
 * In Postgres, the mark is a token in a setting that is local to the transaction. If no transaction is open, the token disappears as soon
 * as it is set.
 */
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

/**
 * Places the mark in MySQL and SQLite, where it is an extra row in the outbox table. A rollback removes that row, which tells the send that
 * the application's transaction has ended. The row has no topic and is parked, so the relay skips it. If the transaction commits the mark
 * and the rest of the send fails, the row stays in the table, and is reported like any parked row.
 */
async function rowMark<Tx>(sql: Executor<Tx>, tx: Tx, id: bigint, nowMs: number): Promise<Mark> {
  const isMysql = sql.adapter.dialect === "mysql";
  const { outbox } = sql.names;
  const run = (statement: string): Promise<unknown> => sql.query(tx, () => statement);
  const columns = "id, topic, details, size_bytes, parked, created_ms, error";
  // This subquery is 0 while the mark exists. Without the mark, it has the two rows null and 0, which makes the INSERT fail: MySQL rejects
  // two rows in every SQL mode, and SQLite rejects the null.
  const zero = `(select zero from (select max(0) as zero from ${outbox} where id = ${id} union select 0) mark order by zero)`;
  // In MySQL, REPLACE needs the DELETE privilege, and the subquery needs SELECT. So a user who could not read and remove the mark cannot
  // place it either.
  const [verb, size] = isMysql ? ["replace", `(select n from (select count(*) as n from ${outbox} where false) none)`] : ["insert", "0"];
  await run(`${verb} into ${outbox} (${columns}) values (${id}, '', '', ${size}, 1, ${nowMs}, '${NOT_AWAITED}')`);
  return {
    confirm: () => (isMysql ? isInMysqlTransaction(run) : isInSqliteTransaction(run)),
    guard: (tuples) => `values (${tuples.map((tuple, at) => (at === 0 ? `${tuple} + ${zero}` : tuple)).join("), (")})`,
    remove: () => run(`${sql.syntax.deleteByIds(outbox)} where id = ${id}`).then(() => true),
  };
}

/**
 * For a MySQL user who may only INSERT, and so cannot place a mark. The send asks the server before and after its INSERT whether a
 * transaction is open. If the transaction ends in between, the send fails, but its rows may stay.
 */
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
    // This driver prepares every statement, and MySQL cannot prepare a savepoint. So we test with another statement, which MySQL rejects if
    // a transaction is open.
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
