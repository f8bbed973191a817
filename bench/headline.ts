// Every figure that the README quotes, with default settings; Ottla and Kafka take turns. It records the runs in headline.json, and writes
// the tables of README.md and RESULTS.md and the chart from them. Needs Linux, Java, Maven, Python and kcat.
// --rounds N  --kafka VERSION (4.4.0)  --from FILE: recorded runs, in place of new ones
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fetchKafka } from "../test/rigs/kafka/jars.ts";
import { latencyChart } from "./support/headline/chart.ts";
import { measureHeadline, type Recording } from "./support/headline/measure.ts";
import { headlineTable } from "./support/headline/table.ts";
import { benchOptions } from "./support/options.ts";

const { rounds, kafkaLibs, directory, own } = await benchOptions({ from: "" });
const inBench = (file: string): string => join(import.meta.dirname, file);
const recording: Recording =
  own.from === ""
    ? await measureHeadline(kafkaLibs ?? fetchKafka("4.4.0"), directory, rounds)
    : JSON.parse(await readFile(own.from, "utf8"));
if (own.from === "") await writeFile(inBench("headline.json"), `${JSON.stringify(recording, null, 2)}\n`);
await writeFile(inBench("latency.svg"), latencyChart(recording));
const table = headlineTable(recording);
for (const page of ["RESULTS.md", "../README.md"].map(inBench))
  await writeFile(page, (await readFile(page, "utf8")).replace(/(?<=<!-- headline -->\n).*(?=\n<!-- \/headline -->)/s, table));
console.log(table);
