import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import type { SeedResult } from "../packages/quorum/src/raft/simulation/index.ts";
import type { SimulationOptions } from "../packages/quorum/src/raft/simulation/simulation.ts";
import { type Edit, edited } from "../test/support/edited-source.ts";

/**
 * The guards of the Raft core, by the rule that each keeps (docs/internals/invariants.md), with the edits that remove them. The files are
 * those of `packages/quorum/src/raft`.
 */
const GUARDS: Readonly<Record<string, readonly Edit[]>> = {
  R8: [
    {
      file: "election.ts",
      intact: "const free = core.votedFor === null && core.leader === null;",
      broken: "const free = true;",
    },
    { file: "election.ts", intact: "if (granted && core.votedFor === null) {", broken: "if (granted) {" },
  ],
  "R8-durable": [
    {
      file: "election.ts",
      intact: "if (granted) core.outbox.sendAfterPersist(from, message);",
      broken: "if (granted) core.outbox.send(from, message);",
    },
  ],
  R9: [
    {
      file: "follower.ts",
      intact: "core.outbox.sendAfterPersist(from, message);",
      broken: "core.outbox.send(from, message);",
    },
  ],
  R15: [
    { file: "voter-change.ts", intact: "if (newest.index > commitIndex)", broken: "if (newest.index < 0)" },
    {
      file: "voter-change.ts",
      intact: "if (commitIndex < leadership.firstIndex)",
      broken: "if (commitIndex < 0)",
    },
  ],
  R7: [{ file: "commit.ts", intact: " || entries.termAt(index) !== core.term", broken: "" }],
  R10: [
    {
      file: "election.ts",
      intact: "const upToDate = !isBefore(request.last, core.entries.last);",
      broken: "const upToDate = true;",
    },
  ],
  R14: [{ file: "receive.ts", intact: "round: 0", broken: "round: message.round" }],
  R16: [
    { file: "election.ts", intact: "core.preVotes === null || !isVoter(core, from)", broken: "core.preVotes === null" },
    { file: "election.ts", intact: "core.votes === null || !isVoter(core, from)", broken: "core.votes === null" },
    {
      file: "commit.ts",
      intact: "else if (progress !== undefined && isSameVoter(progress.peer, voter))",
      broken: "else if (progress !== undefined)",
    },
    { file: "replication.ts", intact: "|| !isSameVoter(progress.peer, from)", broken: "" },
  ],
  "R16-late-answer": [{ file: "suspension.ts", intact: "if (round < suspectedLoss.round) return false;", broken: "" }],
  R17: [{ file: "leadership.ts", intact: "< core.limits.electionTicks;", broken: "< Number.POSITIVE_INFINITY;" }],
  R18: [{ file: "transfer.ts", intact: "|| last.index !== own.index || last.term !== own.term", broken: "" }],
};

export const GUARD_NAMES: readonly string[] = Object.keys(GUARDS);

/** Builds the simulation of the core without one of its guards. */
export async function withoutGuard(name: string): Promise<(options: SimulationOptions) => SeedResult> {
  const edits = (GUARDS[name] ?? []).map((edit) => ({ ...edit, file: `packages/quorum/src/raft/${edit.file}` }));
  const { outputFiles } = await build({
    entryPoints: [fileURLToPath(new URL("../packages/quorum/src/raft/simulation/index.ts", import.meta.url))],
    plugins: [edited(`Guard ${name}`, edits)],
    bundle: true,
    write: false,
    platform: "node",
    format: "esm",
    target: "node26",
  });
  const code = Buffer.from(outputFiles[0]?.contents ?? []).toString("base64");
  const module: { runSeed(options: SimulationOptions): SeedResult } = await import(`data:text/javascript;base64,${code}`);
  return (options) => module.runSeed(options);
}
