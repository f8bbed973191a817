// Every figure that the README quotes, with default settings; Ottla and Kafka take turns. The whole benchmark runs twice. It records the
// runs in headline.json, and writes the tables of README.md and RESULTS.md and the chart from them. Needs Linux, Java, Maven, Python and kcat.
// --kafka VERSION (4.4.0)  --from FILE: recorded runs, in place of new ones
import { readdirSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fetchKafka } from "../test/rigs/kafka/jars.ts";
import { latencyChart } from "./support/headline/chart.ts";
import { measureRun } from "./support/headline/measure.ts";
import type { Recording } from "./support/headline/recording.ts";
import { agreedTable, runsTable } from "./support/headline/table.ts";
import { benchOptions } from "./support/options.ts";
import { machine } from "./support/report.ts";
import { capture } from "./support/run-ottla.ts";

const RUNS = 2;

const { kafkaLibs, directory, own } = await benchOptions({ from: "" });
const inBench = (file: string): string => join(import.meta.dirname, file);
const libs = (): string => kafkaLibs ?? fetchKafka("4.4.0");

let recording: Recording = own.from === "" ? await emptyRecording() : JSON.parse(await readFile(own.from, "utf8"));
while (recording.runs.length < RUNS) {
  recording = { ...recording, runs: [...recording.runs, await measureRun(libs(), directory)] };
  await writeFile(inBench("headline.json"), `${JSON.stringify(recording)}\n`);
}
await writeFile(inBench("latency.svg"), latencyChart(recording));
await writeTable("RESULTS.md", runsTable(recording));
await writeTable("../README.md", agreedTable(recording));
console.log(runsTable(recording));

async function emptyRecording(): Promise<Recording> {
  const commit = (await capture("git", ["describe", "--always", "--dirty"])).trim();
  const kafkaVersion = /kafka-clients-([\d.]+)\.jar/.exec(readdirSync(libs()).join())?.[1] ?? "";
  return { machine: machine(), commit, kafkaVersion, runs: [] };
}

async function writeTable(page: string, table: string): Promise<void> {
  const text = await readFile(inBench(page), "utf8");
  await writeFile(inBench(page), text.replace(/(?<=<!-- headline -->\n).*(?=\n<!-- \/headline -->)/s, table));
}
