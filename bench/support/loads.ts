// Runs the loads that compare clients, each in a process of its own.
import { join } from "node:path";
import { capture } from "./run-ottla.ts";

export const sendLoads = [
  { name: "one awaited send", callers: 1, records: 1 },
  { name: "200 callers", callers: 200, records: 1 },
  { name: "batches of 1,000", callers: 1, records: 1_000 },
];
const shapes = sendLoads.map(({ callers, records }) => `${callers}x${records}`);

export interface LoadReport {
  /** Records a second, and the CPU time of the client's process for each record. */
  readonly loads: readonly { readonly rate: number; readonly cpuMicros: number }[];
  /** The most resident memory that the process has had. */
  readonly peakBytes: number;
}

export interface LoadTarget {
  readonly client: string;
  /** The directory from which the client's package is resolved; for "java", the class path. */
  readonly packages: string;
  readonly address: string;
  readonly topic: string;
  /** How long each load is measured. */
  readonly seconds: string;
}

export function runSendLoads(target: LoadTarget): Promise<LoadReport> {
  return run("send", target, shapes);
}

/** Sends so many records in batches, for comparing memory at the same amount of work. */
export function runFixedSendLoad(target: LoadTarget, records: number): Promise<LoadReport> {
  return run("send", target, [`1x1000x${records}`]);
}

/** The first 1,000 awaited sends of a process, once it is connected. */
export function runFirstSends(target: LoadTarget): Promise<LoadReport> {
  return run("send", target, ["1x1x1000"]);
}

/** @param records how many records the topic has */
export function runConsumeLoad(target: LoadTarget, records: number, ...style: ["async"] | []): Promise<LoadReport> {
  return run("consume", target, [`${records}`, ...style]);
}

async function run(kind: "send" | "consume", target: LoadTarget, rest: readonly string[]): Promise<LoadReport> {
  const { client, packages, address, topic, seconds } = target;
  const args = [address, topic, seconds, ...rest];
  const script = join(import.meta.dirname, `${kind}-load.mjs`);
  return JSON.parse(
    await (client === "java"
      ? capture("java", ["-cp", packages, "ClientLoad", kind, ...args])
      : capture(process.execPath, [script, client, packages, ...args])),
  );
}
