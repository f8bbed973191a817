import { writeFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { command } from "../../../test/rigs/node-process.ts";
import { capture } from "../run-ottla.ts";
import { keysAndValues } from "./http.ts";
import { asCsv, orders } from "./orders.ts";
import { avroInput } from "./schemas.ts";
import type { Entry, Side, Trial } from "./trial.ts";

const PLAIN_COMMAND = fileURLToPath(new URL("plain-command.mjs", import.meta.url));
const PROGRAM = "a Node.js program on our client";
const COUNTS = [100, 50_000] as const;

function runOurs(trial: Trial, args: readonly string[]): Promise<string> {
  return trial.time(() => capture(process.execPath, [command, ...args, "--bootstrap", trial.node.bootstrap.join(",")]));
}

function runPlain(trial: Trial, args: readonly string[]): Promise<string> {
  return trial.time(() => capture(process.execPath, [PLAIN_COMMAND, trial.node.bootstrap.join(","), ...args]));
}

function importing(format: "lines" | "json" | "csv", flags: readonly string[]): Entry {
  const side =
    (run: (trial: Trial, topic: string) => Promise<unknown>): Side =>
    async (trial) => {
      const [topic, all] = [await trial.topic(), orders(trial.count)];
      await writeFile(trial.path, format === "csv" ? asCsv(all) : all.map((order) => `${JSON.stringify(order)}\n`).join(""));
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

function exporting(format: "lines" | "json" | "csv" | "where", args: readonly string[]): Entry {
  const results = format === "json" || format === "where" ? keysAndValues : (text: string): string[] => text.trimEnd().split(/\r?\n/);
  return {
    name: ["command:", ...args].join(" "),
    beside: PROGRAM,
    counts: COUNTS,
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
  exporting("lines", ["consume"]),
  exporting("json", ["consume", "--json"]),
  exporting("csv", ["consume", "--format", "csv"]),
  exporting("where", ["consume", "--json", "--where", "value.total>100"]),
  exporting("json", ["consume", "--json", "--decode"]),
  exporting("json", ["capture"]),
];
