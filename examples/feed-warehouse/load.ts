// Loads a topic into a table of the same name in a DuckDB file, each record once:
//
//   npm run example feed-warehouse/load strikes warehouse.duckdb
//
// The program may be killed at any moment: rows, and the offsets where the next ones begin, are stored in the same transaction.
import { DuckDBInstance, DuckDBTimestampMillisecondsValue, type DuckDBConnection } from "@duckdb/node-api";
import { Ottla, type ConsumerBatch, type ReceivedRecord } from "@ottla/client";
import { Database } from "@ottla/sql";

const [topic = "strikes", file = "warehouse.duckdb"] = process.argv.slice(2);

await load().catch((error: Error) => {
  console.error(error.message);
  process.exitCode = 1;
});

async function load(): Promise<void> {
  await using ottla = new Ottla({ bootstrap: process.env.OTTLA_BOOTSTRAP ?? "localhost:9093" });
  await ottla.connect({ timeoutMs: 5_000 });
  // DuckDB lets one process at a time open the file, so that a second loader ends here.
  const duck = await DuckDBInstance.create(file);
  const setup = await duck.connect();
  const database = fromDuckDb(duck);
  await database.createTables("offsets");
  await setup.run(
    `create table if not exists "${topic}" ("partition" integer, "offset" bigint, written timestamp_ms, key varchar, value varchar)`,
  );

  // Only for a table that was filled in another way: offsets that @ottla/sql has stored come first.
  const filled = await setup.runAndReadAll(`select "partition", max("offset") + 1 from "${topic}" group by all`);
  const starts = filled.getRowsJS().map(([partition, offset]) => ({ topic, partition: Number(partition), offset: Number(offset) }));
  const consumer = ottla.consumer({ group: "warehouse", assign: [topic, ...starts], offsetReset: "earliest" });
  console.log(`Loading ${topic} into ${file}`);
  // A warehouse is fastest with few large inserts.
  await consumer.runExactlyOnce({ database, batch: { records: 10_000, waitMs: 1_000 }, eachBatch: append });
}

async function append({ partition, records }: ConsumerBatch<ReceivedRecord>, tx: DuckDBConnection): Promise<void> {
  const rows = await tx.createAppender(topic);
  for (const { offset, timestamp, key, value } of records) {
    rows.appendInteger(partition);
    rows.appendBigInt(BigInt(offset));
    rows.appendTimestampMilliseconds(new DuckDBTimestampMillisecondsValue(BigInt(timestamp)));
    for (const bytes of [key, value]) rows.appendValue(bytes === null ? null : bytes.toString());
    rows.endRow();
  }
  rows.closeSync();
  console.log(`Storing ${topic}-${partition} up to offset ${records.at(-1)?.offset}`);
}

/** DuckDB understands the statements for SQLite that a consumer needs. */
function fromDuckDb(duck: DuckDBInstance): Database<DuckDBConnection> {
  return new Database({
    dialect: "sqlite",
    async transaction(callback) {
      const tx = await duck.connect();
      try {
        await tx.run("begin");
        const result = await callback(tx);
        await tx.run("commit");
        return result;
      } finally {
        tx.closeSync();
      }
    },
    query: async (tx, sql, values) => (await tx.runAndReadAll(sql, values.map(String))).getRowObjectsJS(),
  });
}
