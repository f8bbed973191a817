import { writeFileSync } from "node:fs";
import { constants } from "node:os";
import { parseArgs } from "node:util";
import { linkChoices, type SimulationReport, transferKinds } from "@ottla/simulator";
import { wholeNumber } from "../support/whole-number.ts";
import { checkGuards, GUARDS, isViolation } from "./guards.ts";
import { commandFor, type Load, mixedLoad, seedsFrom } from "./seeds.ts";
import { SABOTAGE_NAMES, sabotageFaults, sabotageJournalBytes } from "./sabotages.ts";
import { bundleSimulator } from "./simulator-bundle.ts";
import type { Job } from "./simulator-worker.ts";
import { Workers } from "./simulator-workers.ts";
import { Totals } from "./totals.ts";

const usage = `npm run simulate -- [options]
  --seeds N         how many seeds to run (20)
  --minutes N       runs seeds for this time, instead of --seeds
  --seed S          the first seed (random)
  --nodes N         machines of the cluster (3)
  --transport NAME  what the programs speak: grpc, or kafka to brokers that imitate Kafka 3.6, 3.9 or 4 (grpc; with --mixed both)
  --members N       programs that share the records as members of one group (0)
  --processors N    programs that write a result for each record, exactly once (0)
  --streams N       processes of a random program of @ottla/streams (0)
  --windows         nodes that run on Windows, whose disks treat names and open files in another way
  --sharers N       members of a share group, each of which gets single records (0)
  --registrars N    programs that register, import and delete schemas (0)
  --remote          backs up and tiers to an object store that has faults too, and restores half of the seeds; with --mixed all seeds
  --incidents       runs only the last part of --remote: lost objects and replicas, moved stores, clones, wrong clocks and restores
  --links NAME      fast; slow for at least one slow link; or region, vpn or edge for all links (slow for one seed in four)
  --bulk            runs only the last part of a seed with slow links: two transfers that each fill such a link
  --transfers KIND,…  draws only these transfers: ${transferKinds.join(", ")}
  --mixed           gives the seeds in turn 2 members, 2 processors, 2 streams or 3 sharers, a third of them 3 registrars, a third an object store, and every fifth one Windows
  --journal BYTES   the size of the write journal, 0 for none (drawn for each seed)
  --seconds N       virtual time with faults (60)
  --workers N       processes that run seeds in parallel (2)
  --only KIND,…     injects only these kinds of faults
  --without N,…     leaves out the faults with these numbers
  --trace FILE      writes the logs of all nodes and all faults to a file
  --minimise        leaves out faults of a failing seed as long as it still fails
  --twice           runs each seed a second time in a new process; both runs must be equal
  --sabotage NAME   runs a build without one safety check, which must make seeds fail: ${SABOTAGE_NAMES.join(", ")}
  --guards all|NAME,…  removes one safety check after the other, and counts the seeds until the simulator notices`;

/** How many failing seeds are described. */
const MAX_SHOWN = 10;

const { values } = parseArgs({
  options: {
    seeds: { type: "string", default: "20" },
    seed: { type: "string" },
    minutes: { type: "string" },
    nodes: { type: "string", default: "3" },
    transport: { type: "string" },
    seconds: { type: "string", default: "60" },
    members: { type: "string", default: "0" },
    processors: { type: "string", default: "0" },
    streams: { type: "string", default: "0" },
    windows: { type: "boolean", default: false },
    sharers: { type: "string", default: "0" },
    registrars: { type: "string", default: "0" },
    journal: { type: "string" },
    remote: { type: "boolean", default: false },
    incidents: { type: "boolean", default: false },
    links: { type: "string" },
    bulk: { type: "boolean", default: false },
    transfers: { type: "string" },
    mixed: { type: "boolean", default: false },
    workers: { type: "string", default: "2" },
    only: { type: "string" },
    without: { type: "string" },
    trace: { type: "string" },
    minimise: { type: "boolean", default: false },
    twice: { type: "boolean", default: false },
    sabotage: { type: "string" },
    guards: { type: "string" },
    help: { type: "boolean", default: false },
  },
});

function countOption(name: string, text: string): number {
  return wholeNumber(name, text, usage);
}

function oneOf<T extends string>(option: string, text: string, names: readonly T[]): T {
  const known = names.find((name) => name === text);
  if (known !== undefined) return known;
  console.error(`--${option} ${text}: choose one of ${names.join(", ")}`);
  process.exit(2);
}

function chosenTransport(text: string | undefined): Job["transport"] {
  if (text === undefined || text === "grpc" || (text === "kafka" && values.sharers === "0")) return text;
  console.error(text === "kafka" ? "--sharers needs --transport grpc" : `--transport ${text}: choose grpc or kafka`);
  process.exit(2);
}

function chosenGuards(text: string): readonly string[] {
  const names = text === "all" ? GUARDS : text.split(",");
  const unknown = names.find((name) => !GUARDS.includes(name));
  if (unknown === undefined) return names;
  console.error(`--guards ${unknown}: choose all or some of ${GUARDS.join(",")}`);
  process.exit(2);
}

const sabotage = values.sabotage === undefined ? null : oneOf("sabotage", values.sabotage, SABOTAGE_NAMES);
const links = values.links === undefined ? undefined : oneOf("links", values.links, linkChoices);
const transfers = values.transfers?.split(",").map((kind) => oneOf("transfers", kind, transferKinds));
const transport = chosenTransport(values.transport);
const first = values.seed === undefined ? 1 + Math.floor(Math.random() * 1e9) : countOption("seed", values.seed);
const isSingleSeed = values.minutes === undefined && values.seeds === "1";
const without = (values.without ?? "").split(",").filter(Boolean).map(Number);
const only = values.only?.split(",") ?? (sabotage === null ? undefined : sabotageFaults[sabotage]);
const journalBytes = chosenJournalBytes(values.journal);

function chosenJournalBytes(text: string | undefined): number | undefined {
  if (text === undefined) return sabotage === null ? undefined : sabotageJournalBytes[sabotage];
  return text === "0" ? 0 : countOption("journal", text);
}

/** The seeds to run. With `--minutes` there are more until the time is over. */
function seeds(): IterableIterator<number> {
  if (values.minutes === undefined) return seedsFrom(first, { count: countOption("seeds", values.seeds) });
  return seedsFrom(first, { untilMs: performance.now() + 60_000 * countOption("minutes", values.minutes) });
}

function loadOf(seed: number): Load {
  if (values.mixed) return mixedLoad(seed, transport);
  return {
    ...(transport === undefined ? {} : { transport }),
    ...(values.members === "0" ? {} : { workers: countOption("members", values.members) }),
    ...(values.processors === "0" ? {} : { processors: countOption("processors", values.processors) }),
    ...(values.streams === "0" ? {} : { streams: countOption("streams", values.streams) }),
    ...(values.windows ? { windows: true } : {}),
    ...(values.sharers === "0" ? {} : { sharers: countOption("sharers", values.sharers) }),
    ...(values.registrars === "0" ? {} : { registrars: countOption("registrars", values.registrars) }),
  };
}

function jobOf(seed: number, leftOut: readonly number[] = without): Job {
  return {
    seed,
    nodes: countOption("nodes", values.nodes),
    faultsMs: 1000 * countOption("seconds", values.seconds),
    ...loadOf(seed),
    ...(values.remote ? { remote: true } : {}),
    ...(values.incidents ? { incidents: true } : {}),
    ...(links === undefined ? {} : { links }),
    ...(values.bulk ? { bulk: true } : {}),
    ...(transfers === undefined ? {} : { transfers }),
    ...(journalBytes === undefined ? {} : { journalBytes }),
    without: leftOut,
    listen: values.trace !== undefined,
    ...(only === undefined ? {} : { only: only as NonNullable<Job["only"]> }),
  };
}

const findingsOf = (report: SimulationReport | string): SimulationReport["findings"] =>
  typeof report === "string" ? [{ kind: "hangs", text: report }] : report.findings;

/** Finds faults that a failing seed does not need: leaves out one after the other, beginning with the last, and keeps it out if the seed
 * still fails in the same way.
 * @returns the numbers of the faults that can be left out */
async function minimise(workers: Workers, report: SimulationReport): Promise<readonly number[]> {
  const kind = report.findings[0]?.kind;
  let leftOut: readonly number[] = without;
  for (let number = report.scenario.faults.length - 1; number >= 0; number -= 1) {
    if (leftOut.includes(number)) continue;
    const tried = [...leftOut, number].sort((a, b) => a - b);
    if (findingsOf(await workers.run(jobOf(report.seed, tried)))[0]?.kind === kind) leftOut = tried;
  }
  return leftOut;
}

async function main(): Promise<number> {
  if (values.help) {
    console.log(usage);
    return 0;
  }
  const count = countOption("workers", values.workers);
  if (values.guards !== undefined) return (await checkGuards({ first, workers: count, names: chosenGuards(values.guards) })) ? 0 : 1;
  using workers = new Workers(await bundleSimulator(sabotage));
  const totals = new Totals();
  const queue = seeds();
  if (values.minutes !== undefined) console.log(`seeds from ${first} on, for ${values.minutes} min`);

  const work = async (): Promise<void> => {
    for (const seed of queue) {
      // One run uses a process that may have run other seeds before, and the other a new process.
      const repeated = values.twice ? workers.run(jobOf(seed), true) : null;
      const report = await workers.run(jobOf(seed));
      const findings = [...findingsOf(report)];
      const again = await repeated;
      if (again !== null && typeof report !== "string") {
        if (typeof again === "string" || again.hash !== report.hash)
          findings.push({ kind: "not repeatable", text: `${report.hash}, then ${typeof again === "string" ? again : again.hash}` });
      }
      totals.add(typeof report === "string" ? null : report, findings);
      if (typeof report !== "string") {
        if (values.trace !== undefined) writeFileSync(values.trace, `${report.lines.join("\n")}\n`);
        if (isSingleSeed)
          console.log(
            `seed ${seed}: ${report.acknowledged} of ${report.sent} acknowledged, ${report.read} read, ${report.steps} steps, hash ${report.hash}`,
          );
      }
      if (findings.length === 0) continue;
      if (totals.failed > MAX_SHOWN) continue;
      const leftOut = values.minimise && typeof report !== "string" ? await minimise(workers, report) : without;
      console.log(`FAILED seed ${seed}`);
      for (const { text } of findings.slice(0, 5)) console.log(`  ${text}`);
      console.log(`  again: ${commandFor(jobOf(seed, leftOut), sabotage)}`);
    }
  };
  const printTotals = (): void => console.log(totals.lines().join("\n"));
  // A long run that is stopped still says how far it has come.
  for (const signal of ["SIGINT", "SIGTERM"] as const)
    process.once(signal, () => {
      printTotals();
      workers[Symbol.dispose]();
      process.exit(totals.failed === 0 ? 128 + constants.signals[signal] : 1);
    });
  await Promise.all(Array.from({ length: count }, work));
  printTotals();
  if (sabotage === null) return totals.failed === 0 ? 0 : 1;
  const isNoticed = [...totals.kinds.keys()].some(isViolation);
  console.log(`The simulator ${isNoticed ? "noticed" : "did NOT notice"} the sabotage ${sabotage}`);
  return isNoticed ? 0 : 1;
}

process.exitCode = await main();
