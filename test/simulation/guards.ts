import type { runSeed } from "../../packages/quorum/src/raft/simulation/index.ts";
import { withoutGuard } from "../../scripts/raft-guards.ts";
import { INCIDENT_SABOTAGES } from "./incident-sabotages.ts";
import { LINK_SABOTAGES, sabotageTransfers } from "./link-sabotages.ts";
import { REMOTE_SABOTAGES } from "./remote-sabotages.ts";
import {
  kafkaSabotages,
  sabotageFaults,
  sabotageJournalBytes,
  sabotageMembers,
  sabotageProcessors,
  sabotageRegistrars,
  sabotageSharers,
  sabotageStreams,
  type SabotageName,
} from "./sabotages.ts";
import type { Load } from "./seeds.ts";
import { bundleSimulator } from "./simulator-bundle.ts";
import type { Job } from "./simulator-worker.ts";
import { Workers } from "./simulator-workers.ts";

/** Real time in which the removal of a safety check must be noticed on two cores. */
const LIMIT_MS = 600_000;
/** Safety checks of the Raft core. They are tested in the core's own simulation, which runs hundreds of seeds a second. */
const RAFT_GUARDS = ["R8", "R9", "R15"] as const;
const RAFT_STEPS = 3_000;
/** Safety checks that are tested in the simulation of the whole cluster. */
const CLUSTER_GUARDS = [
  "P6",
  "P7",
  "P8",
  "P9",
  "P13",
  "P16",
  "P22",
  "P23",
  "P26",
  "P27",
  "forward-twice",
  "release-a-frame-before-its-write",
  "C1",
  "C2",
  "G2",
  "J1",
  "J2",
  "J3",
  "J4",
  "J5",
  "J6",
  "J7",
  "J8",
  "J9",
  "J10",
  "J11",
  "wait-for-compacted-records",
  "S1",
  "acknowledge-before-the-journal-is-synced",
  "trim-before-segments-are-synced",
  "ignore-a-failed-journal-sync",
  "trust-a-torn-journal",
  "keep-the-journal-id",
  "replay-what-was-synced",
  "acknowledge-across-a-gap",
  "S6",
  "I1",
  "I2",
  "I3",
  "T1",
  "write-late-markers",
  "end-any-transaction",
  "join-any-transaction",
  "commit-offsets-without-the-lease",
  "forget-aborted",
  "fetch-unstable-offsets",
  "commit-without-generation",
  "restore-without-the-last-change",
  "keep-state-before-the-transaction",
  "time-of-the-fastest",
  ...REMOTE_SABOTAGES,
  ...INCIDENT_SABOTAGES,
  ...LINK_SABOTAGES,
] as const satisfies readonly SabotageName[];

export const GUARDS: readonly string[] = [...RAFT_GUARDS, ...CLUSTER_GUARDS];

/** How soon the simulator noticed that a safety check was missing. */
interface Detection {
  readonly seeds: number;
  readonly seconds: number;
  /** The violation that was found, null if there was none. */
  readonly finding: string | null;
}

export interface GuardOptions {
  /** The first seed. */
  readonly first: number;
  readonly workers: number;
  /** Some of {@link GUARDS}. */
  readonly names: readonly string[];
}

/** Removes one safety check after the other, and runs seeds without it until an invariant is violated.
 * @returns whether that happened for all of them */
export async function checkGuards({ first, workers, names }: GuardOptions): Promise<boolean> {
  const chosen = (name: string): boolean => names.includes(name);
  let all = true;
  const row = (guard: string, where: string, { seeds, seconds, finding }: Detection): void => {
    const noticed = finding === null ? "NOT NOTICED" : finding.replaceAll("\n", " ").slice(0, 120);
    all &&= finding !== null;
    console.log(`${`${guard} `.padEnd(6)}${where.padEnd(9)}${`${seeds}`.padStart(6)}${seconds.toFixed(1).padStart(9)}  ${noticed}`);
  };
  console.log("guard by        seeds  seconds  noticed as");
  for (const name of RAFT_GUARDS) if (chosen(name)) row(name, "raft", await withoutRaftGuard(name, first));
  for (const name of CLUSTER_GUARDS) if (chosen(name)) row(name, "cluster", await withoutClusterGuard(name, first, workers));
  return all;
}

async function withoutRaftGuard(name: (typeof RAFT_GUARDS)[number], first: number): Promise<Detection> {
  const simulate: typeof runSeed = await withoutGuard(name);
  const startedMs = performance.now();
  const caught = (seeds: number, finding: string | null): Detection => ({
    seeds,
    finding,
    seconds: (performance.now() - startedMs) / 1000,
  });
  for (let seed = first; performance.now() - startedMs < LIMIT_MS; seed += 1) {
    const result = simulate({ seed, voters: seed % 2 === 0 ? 5 : 3, steps: RAFT_STEPS, sabotage: null });
    // Only rules that the simulation checks count, not the core's own asserts.
    if ("failure" in result && / R\d+ /.test(result.failure)) return caught(seed - first + 1, result.failure);
    if (performance.now() - startedMs >= LIMIT_MS) return caught(seed - first + 1, null);
  }
  return caught(0, null);
}

async function withoutClusterGuard(name: SabotageName, first: number, count: number): Promise<Detection> {
  using workers = new Workers(await bundleSimulator(name));
  const startedMs = performance.now();
  let next = first;
  let finding: string | null = null;
  const work = async (): Promise<void> => {
    while (finding === null && performance.now() - startedMs < LIMIT_MS) {
      const report = await workers.run({ seed: next++, nodes: 3, faultsMs: 60_000, without: [], listen: false, ...loadFor(name) });
      finding ??= typeof report === "string" ? null : (report.findings.find(({ kind }) => isViolation(kind))?.text ?? null);
    }
  };
  await Promise.all(Array.from({ length: count }, work));
  return { seeds: next - first, finding, seconds: (performance.now() - startedMs) / 1000 };
}

/** The faults and programs with which the missing safety check is noticed soon. */
function loadFor(name: SabotageName): Load & Pick<Job, "only"> {
  const transfers = sabotageTransfers[name];
  if (transfers !== undefined) return { bulk: true, transfers };
  const only = sabotageFaults[name];
  const journalBytes = sabotageJournalBytes[name];
  return {
    transport: kafkaSabotages.includes(name) ? "kafka" : "grpc",
    workers: sabotageMembers[name] ?? 0,
    processors: sabotageProcessors[name] ?? 0,
    sharers: sabotageSharers[name] ?? 0,
    registrars: sabotageRegistrars[name] ?? 0,
    streams: sabotageStreams[name] ?? 0,
    remote: REMOTE_SABOTAGES.some((each) => each === name),
    incidents: INCIDENT_SABOTAGES.some((each) => each === name),
    links: "fast",
    ...(only === undefined ? {} : { only }),
    ...(journalBytes === undefined ? {} : { journalBytes }),
  };
}

/**
 * Whether a finding is a violated invariant, and not a crash, a run that differs when repeated, or a recovery that took too long.
 */
export function isViolation(kind: string): boolean {
  return kind !== "hangs" && kind !== "stopped" && kind !== "not repeatable" && !/^L\d/.test(kind);
}
