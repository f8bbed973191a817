import { writeFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { command } from "../../../test/rigs/node-process.ts";
import { capture } from "../run-ottla.ts";
import { keysAndValues } from "./http.ts";
import { asCsv, orders } from "./orders.ts";
import { avroInput, avroTopic, storedAvro } from "./schemas.ts";
import type { Entry, Side, Trial } from "./trial.ts";

export const PLAIN_COMMAND: string = fileURLToPath(new URL("plain-command.mjs", import.meta.url));
export const PROGRAM = "a Node.js program on our client";
const COUNTS = [100, 50_000] as const;

function runOurs(trial: Trial, args: readonly string[]): Promise<string> {
  return trial.time(() => capture(process.execPath, [command, ...args, "--bootstrap", trial.node.bootstrap.join(",")]));
}

function runPlain(trial: Trial, args: readonly string[]): Promise<string> {
  return trial.time(() => capture(process.execPath, [PLAIN_COMMAND, trial.node.bootstrap.join(","), ...args]));
}

async function writeOrders({ path, count }: Trial): Promise<void> {
  await writeFile(
    path,
    orders(count)
      .map((order) => `${JSON.stringify(order)}\n`)
      .join(""),
  );
}

function importing(format: "lines" | "json" | "csv", flags: readonly string[]): Entry {
  const side =
    (run: (trial: Trial, topic: string) => Promise<unknown>): Side =>
    async (trial) => {
      const topic = await trial.topic();
      await (format === "csv" ? writeFile(trial.path, asCsv(orders(trial.count))) : writeOrders(trial));
      await run(trial, topic);
      return trial.stored(topic);
    };
  return {
    name: ["command: produce", ...flags].join(" "),
    beside: PROGRAM,
    counts: COUNTS,
    ours: side((trial, topic) => runOurs(trial, ["produce", topic, "-f", trial.path, "--json", ...flags])),
    plain: side((trial, topic) => runPlain(trial, ["produce", topic, format, trial.path])),
  };
}

function exporting(format: "lines" | "json" | "csv" | "where", args: readonly string[], counts: Entry["counts"] = COUNTS): Entry {
  const parse = format === "json" || format === "where" ? keysAndValues : (text: string): string[] => text.trimEnd().split(/\r?\n/);
  // The plain program masks nothing, so the masked field is not compared.
  const results = (text: string): string[] => parse(text).map((each) => (args.includes("--mask") ? each.replace(/"note":.*/, "") : each));
  return {
    name: ["command:", ...args].join(" "),
    beside: PROGRAM,
    counts,
    async ours(trial) {
      const input = args.includes("--decode") ? [await avroInput(trial), "--registry", `${trial.url}/registry`] : [await trial.input()];
      return results(await runOurs(trial, [...args, ...input]));
    },
    plain: async (trial) => results(await runPlain(trial, ["consume", await trial.input(), format])),
  };
}

export const commands: Entry[] = [
  importing("lines", []),
  importing("json", ["--format", "json"]),
  importing("csv", ["--format", "csv", "--header-row", "--no-numbers"]),
  {
    name: "command: produce --encode",
    beside: PROGRAM,
    counts: [100, 20_000],
    async ours(trial) {
      const topic = await avroTopic(trial);
      await writeOrders(trial);
      await runOurs(trial, ["produce", topic, "-f", trial.path, "--json", "--encode", "--registry", `${trial.url}/registry`]);
      return storedAvro(trial, topic);
    },
    async plain(trial) {
      const topic = await trial.topic();
      await writeOrders(trial);
      await runPlain(trial, ["produce", topic, "json", trial.path]);
      return (await trial.stored(topic)).map((each) => each.slice("null ".length));
    },
  },
  exporting("lines", ["consume"]),
  exporting("json", ["consume", "--json"]),
  exporting("csv", ["consume", "--format", "csv"]),
  exporting("where", ["consume", "--json", "--where", "value.total>100"]),
  exporting("json", ["consume", "--json", "--decode"]),
  exporting("json", ["capture"]),
  exporting("json", ["capture", "--mask", "note"], [100, 20_000]),
];
