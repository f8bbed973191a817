import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import type { Network } from "../rigs/faulty/network.ts";
import { checkCompatibility } from "./compatibility.ts";
import { consumerGroup, shareGroup } from "./consumers.ts";
import { copier } from "./copier.ts";
import { drawFaults } from "./faults.ts";
import { startInput } from "./input.ts";
import { type ClassPaths, Java } from "./java.ts";
import type { Judge, Setup, Trial } from "./judge.ts";
import type { Nodes } from "./nodes.ts";
import { relationalSmoke, streamsSmoke } from "./streams.ts";

const JUDGES: Readonly<Record<string, Judge>> = {
  copier: copier("assign"),
  "group-copier": copier("group"),
  classic: consumerGroup("classic"),
  consumer: consumerGroup("consumer"),
  share: shareGroup,
  streams: streamsSmoke,
  relational: relationalSmoke,
};
export const JUDGE_NAMES = [...Object.keys(JUDGES), "compatibility"];

export interface Run {
  readonly names: readonly string[];
  readonly faults: number;
  readonly seed: number;
  readonly directory: string;
  readonly classPaths: ClassPaths;
  readonly nodes: Nodes;
  readonly network: Network | null;
}

interface Running {
  readonly trial: Trial;
  /** The number of faults that began while it was working. */
  faults: number;
}

/** Runs the judges side by side through one series of faults. When one fails, the others continue.
 * @returns the number of judges that passed */
export async function runJudges({ names, faults, seed, directory, classPaths, nodes, network }: Run): Promise<number> {
  const { bootstrap } = nodes;
  await using ottla = new Ottla({ bootstrap: bootstrap.split(","), protocol: "kafka", logger: false });
  const programs: Java[] = [];
  const running = new Map<Setup, Running>();
  let passed = 0;

  const setUp = (name: string): Setup => {
    const java = new Java(classPaths, join(directory, name));
    mkdirSync(java.directory);
    programs.push(java);
    return { name, bootstrap, ottla, java };
  };
  const pass = async ({ name, java }: Setup, verdict: string): Promise<void> => {
    print(`passed ${name}: ${verdict}`);
    passed += 1;
    await java[Symbol.asyncDispose]();
  };
  const fail = async (setup: Setup, error: unknown): Promise<void> => {
    print(`FAILED ${setup.name}: ${error instanceof Error ? error.message : String(error)}`);
    running.delete(setup);
    await setup.java[Symbol.asyncDispose]();
  };
  const forEachRunning = (step: (setup: Setup, judge: Running) => Promise<void>): Promise<unknown> =>
    Promise.all([...running].map(([setup, judge]) => step(setup, judge).catch((error: unknown) => fail(setup, error))));

  try {
    const input = await startInput(setUp("input"));
    await input.advance();
    const chosen = Object.entries(JUDGES).filter(([name]) => names.includes(name));
    await Promise.all(
      chosen.map(([name, judge]) => {
        const setup = setUp(name);
        return judge(setup, input).then(
          (trial) => running.set(setup, { trial, faults: 0 }),
          (error: unknown) => fail(setup, error),
        );
      }),
    );
    await forEachRunning(awaitProgress);
    print("the faults begin");
    const nextFault = drawFaults(seed, nodes, network, ottla);
    for (let fault = 1; fault <= faults; fault += 1) {
      await forEachRunning(async (_, judge) => {
        if ((await judge.trial.progress()) !== null) judge.faults += 1;
      });
      print(`fault ${fault}/${faults}: ${await nextFault()}`);
      await Promise.all([input.advance(), forEachRunning(awaitProgress)]);
    }
    await input.end();
    await forEachRunning(async (setup, judge) => {
      if (judge.faults === 0) throw new Error("Its workload ended before the first fault: run fewer judges at a time, with --only");
      await pass(setup, `${await judge.trial.verdict()}; worked through ${judge.faults} of ${faults} faults`);
    });
    if (names.includes("compatibility")) {
      const setup = setUp("compatibility");
      await checkCompatibility(setup).then(
        (verdict) => pass(setup, verdict),
        (error: unknown) => fail(setup, error),
      );
    }
    return passed;
  } finally {
    await Promise.all(programs.map((java) => java[Symbol.asyncDispose]()));
  }
}

async function awaitProgress({ java }: Setup, { trial }: Running): Promise<void> {
  const before = await trial.progress();
  await java.until("progress", async () => before === null || (await trial.progress()) !== before);
}

/** With the time of day, as the programs' logs have it. */
function print(line: string): void {
  console.log(`${new Date().toTimeString().slice(0, 8)} ${line}`);
}
