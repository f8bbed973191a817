import type { Job } from "./simulator-worker.ts";

/** The programs that use the cluster, in addition to those that every run has. */
export type Load = Pick<
  Job,
  | "workers"
  | "processors"
  | "streams"
  | "sharers"
  | "registrars"
  | "remote"
  | "incidents"
  | "links"
  | "bulk"
  | "transfers"
  | "windows"
  | "transport"
>;

const groupLoads: readonly Load[] = [{ workers: 2 }, { processors: 2 }, { streams: 2 }];
const grpcLoads: readonly Load[] = [...groupLoads, { sharers: 3 }];
const kafkaLoads = groupLoads.map((load): Load => ({ ...load, transport: "kafka" }));

/**
 * The load of a seed that is run with `--mixed`. Seeds use the loads in turn, so that a few minutes cover all. The nodes of every fifth
 * seed run on Windows, a third of the seeds change schemas, and another third have an object store.
 * @param transport both in turn if undefined
 */
export function mixedLoad(seed: number, transport: Job["transport"]): Load {
  const loads = [...(transport === "kafka" ? [] : grpcLoads), ...(transport === "grpc" ? [] : kafkaLoads)];
  return {
    ...loads[seed % loads.length],
    ...(seed % 5 === 0 ? { windows: true } : {}),
    ...(Math.floor(seed / loads.length) % 3 === 0 ? { registrars: 3 } : {}),
    ...(Math.floor(seed / loads.length) % 3 === 1 ? { remote: true } : {}),
  };
}

/** Counts up from the first seed, for `count` seeds or until `performance.now()` reaches `untilMs`. */
export function* seedsFrom(first: number, end: { readonly count: number } | { readonly untilMs: number }): Generator<number> {
  for (let seed = first; "count" in end ? seed < first + end.count : performance.now() < end.untilMs; seed += 1) yield seed;
}

/** The command that repeats a run and writes a trace of it.
 * @param sabotage the safety check that the build lacks; null for an intact build */
export function commandFor(job: Job, sabotage: string | null): string {
  const { seed, nodes = 3, workers, processors, streams, sharers, windows, journalBytes, faultsMs = 60_000, only, without } = job;
  const options = [
    `--seed ${seed} --seeds 1`,
    nodes === 3 ? "" : `--nodes ${nodes}`,
    job.transport === undefined ? "" : `--transport ${job.transport}`,
    workers === undefined ? "" : `--members ${workers}`,
    processors === undefined ? "" : `--processors ${processors}`,
    streams === undefined ? "" : `--streams ${streams}`,
    windows === true ? "--windows" : "",
    sharers === undefined ? "" : `--sharers ${sharers}`,
    job.registrars === undefined ? "" : `--registrars ${job.registrars}`,
    job.remote === true ? "--remote" : "",
    job.incidents === true ? "--incidents" : "",
    job.links === undefined ? "" : `--links ${job.links}`,
    job.bulk === true ? "--bulk" : "",
    job.transfers === undefined ? "" : `--transfers ${job.transfers.join(",")}`,
    journalBytes === undefined ? "" : `--journal ${journalBytes}`,
    faultsMs === 60_000 ? "" : `--seconds ${faultsMs / 1000}`,
    only === undefined ? "" : `--only "${only.join(",")}"`,
    without.length === 0 ? "" : `--without ${without.join(",")}`,
    sabotage === null ? "" : `--sabotage ${sabotage}`,
  ];
  return `npm run simulate -- ${options.filter(Boolean).join(" ")} --trace trace.txt`;
}
