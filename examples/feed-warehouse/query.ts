// Prints the answer to a query:
//
//   npm run example feed-warehouse/query warehouse.duckdb "select count(*) from strikes"
import { DuckDBInstance } from "@duckdb/node-api";

const [file = "warehouse.duckdb", query = "show tables"] = process.argv.slice(2);

try {
  const database = await (await DuckDBInstance.create(file, { access_mode: "READ_ONLY" })).connect();
  console.table((await database.runAndReadAll(query)).getRowObjectsJson());
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}
