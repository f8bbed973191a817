// `ottla mirror` as an operator runs it.
import { execFile } from "node:child_process";
import type { Status } from "@ottla/mirror";
import { command } from "../../rigs/node-process.ts";
import { PATIENCE_MS, type RunningProgram } from "../../rigs/programs.ts";
import { PRODUCED_TOPICS } from "./applications.ts";
import { type Move, print } from "./move.ts";

type Action = "start" | "status" | "verify" | "finish" | "back";

export function startCommand(move: Move, action: Action, onLine?: (line: string) => void): RunningProgram {
  return move.programs.spawn(process.execPath, {
    name: `mirror-${action}`,
    args: argsOf(move, action),
    onExit: action === "start" ? "fail" : "done",
    onLine(line) {
      print(`  ${action} | ${line}`);
      onLine?.(line);
    },
  });
}

/** @returns what it has printed */
export async function runCommand(move: Move, action: Action): Promise<string> {
  const lines: string[] = [];
  const program = startCommand(move, action, (line) => lines.push(line));
  await move.programs.until(`the end of ottla mirror ${action}`, () => program.isDone);
  return lines.join("\n");
}

/** Whatever the exit code, which is 1 for a stopped topic. */
export async function readStatus(move: Move): Promise<Status> {
  const printed = await new Promise<string>((resolve, reject) => {
    execFile(process.execPath, [...argsOf(move, "status"), "--json"], { timeout: PATIENCE_MS }, (error, stdout) =>
      error !== null && stdout === "" ? reject(new Error("ottla mirror status has failed", { cause: error })) : resolve(stdout),
    );
  });
  return JSON.parse(printed);
}

export function untilReady(move: Move, names: readonly string[]): Promise<void> {
  return move.programs.until(`${names.join(" and ")} to be ready`, async () => {
    const { groups } = await readStatus(move);
    return names.every((name) => groups.some(({ group, state }) => group === name && state === "ready"));
  });
}

function argsOf({ kafka, ottla, topics = [] }: Move, action: Action): string[] {
  // Stream applications cannot move back.
  const route =
    action === "back"
      ? ["--from", ottla.bootstrap, "--to", kafka.bootstrap, "--topics", PRODUCED_TOPICS.join("|")]
      : ["--from", kafka.bootstrap, "--to", ottla.bootstrap, ...topics.flatMap((topic) => ["--topics", topic])];
  return [command, "mirror", action, ...route];
}
