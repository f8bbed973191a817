// What must hold once the programs have continued in the restored cluster.
import type { Ottla } from "@ottla/client";
import { groups, topics } from "../fault/jobs/job.ts";
import type { JobEvent } from "../fault/jobs/journal.ts";
import { judge, placeOf, type Verdict } from "../fault/jobs/verdict.ts";
import { until } from "../rigs/faulty/in-sync.ts";
import { Load } from "../fault/load.ts";
import { Programs } from "./programs.ts";
import { checkTransactions, readAll } from "./restored.ts";
import { PARTITIONS, WINDOW_MS } from "./shop.ts";

const FINISHED_WITHIN_MS = 120_000;
const NEW_ORDERS = 90;

/** Runs the programs until they have nothing left to do.
 * @param oldJobs what the workers of the lost cluster did
 * @param pointMs the time of the restore point
 * @returns the findings */
export async function checkResumed(
  directory: string,
  bootstrap: readonly string[],
  oldJobs: readonly JobEvent[],
  pointMs: number,
): Promise<string[]> {
  await using load = new Load(bootstrap, "orders", PARTITIONS);
  const { ottla } = load;
  await using programs = await Programs.start(directory, bootstrap, "jobs-after.txt");
  const expected = await continueOrders(ottla);
  const orders = await load.drain();
  const findings: string[] = [];
  const eventually = (what: string, look: () => Promise<string | null>): Promise<unknown> =>
    until(FINISHED_WITHIN_MS, what, look).catch((error: Error) => findings.push(error.message));
  await Promise.all([
    eventually("Orders are not processed", async () => {
      const lags = await ottla.admin().groupLag("processors");
      return lags.length === PARTITIONS && lags.every(({ lag }) => lag === 0) ? null : JSON.stringify(lags);
    }),
    eventually("Windows have no result", async () => {
      const found = new Set((await countsOf(ottla)).map(([window]) => window));
      const missing = [...expected.keys()].filter((window) => !found.has(window));
      return missing.length === 0 ? null : `${missing.length}, such as ${missing[0]}`;
    }),
    eventually("Jobs are not finished", async () => {
      const progress = await ottla.admin().shareProgress(Object.values(groups));
      return progress.every(({ left }) => left === 0) ? null : JSON.stringify(progress);
    }),
  ]);
  programs.checkRunning();
  await programs.kill();

  const counts = await countsOf(ottla);
  for (const [window, count] of counts)
    if (count !== expected.get(window)) findings.push(`${count} orders were counted in ${window}, of ${expected.get(window)}`);
  if (counts.length !== expected.size) findings.push(`there are ${counts.length} results for ${expected.size} windows`);
  console.log(`  ${counts.length} results of the stream program, ${expected.size} of a plain loop`);
  // What the old workers did after the point is forgotten, and must be done again.
  const before = { events: oldJobs.filter(({ atMs }) => atMs < pointMs + 1), killedMs: pointMs };
  const { done, deadLetters, faults } = await judgeJobs(ottla, [before, programs.journal]);
  console.log(`  ${done} jobs are done, ${programs.journal.doneCount} of them after the restore, and ${deadLetters} are dead letters`);
  return [...findings, ...faults.map(({ kind, text }) => `${kind}: ${text}`), ...(await checkTransactions(ottla, orders))];
}

/** Sends orders for the windows that were open at the restore point, and then some that close all windows.
 * @returns the counts of the closed windows, by a plain loop */
async function continueOrders(ottla: Ottla): Promise<Map<string, number>> {
  const lastMs = (await readAll(ottla, "orders")).reduce((last, { timestamp }) => Math.max(last, timestamp), 0);
  const closingMs = lastMs + 60_000;
  const order = (at: number, timestamp: number) => ({ partition: at % PARTITIONS, value: `new-${timestamp}-${at}`, timestamp });
  await using producer = ottla.producer();
  await producer.sendAll("orders", [
    ...Array.from({ length: NEW_ORDERS }, (_, at) => order(at, lastMs + 20 * at)),
    ...Array.from({ length: PARTITIONS }, (_, at) => order(at, closingMs)),
  ]);
  const counts = new Map<string, number>();
  for (const { timestamp, value } of await readAll(ottla, "orders")) {
    const window = `${value?.slice(-1)}@${timestamp - (timestamp % WINDOW_MS)}`;
    if (timestamp < closingMs) counts.set(window, (counts.get(window) ?? 0) + 1);
  }
  return counts;
}

async function countsOf(ottla: Ottla): Promise<[window: string, count: number][]> {
  return (await readAll(ottla, "counts")).map((record) => {
    const { key, start }: { key: string; start: string } = JSON.parse(record.key);
    return [`${key}@${Date.parse(start)}`, Number(record.value)];
  });
}

async function judgeJobs(ottla: Ottla, witnesses: Parameters<typeof judge>[0]["witnesses"]): Promise<Verdict> {
  const sent = (await readAll(ottla, topics.jobs)).map(({ value, ...place }) => ({ ...place, job: Number(value) }));
  const deadLetters = new Set<string>();
  await using consumer = ottla.consumer({ assign: [{ topic: topics.failed, offset: "beginning" }], until: "end" });
  for await (const record of consumer) {
    const [group = "", partition, offset] = ["group", "partition", "offset"].map((name) => String(record.header(`dead-letter.${name}`)));
    deadLetters.add(placeOf({ group, partition: Number(partition), offset: Number(offset) }));
  }
  // The jobs suite judges the reasons for redeliveries.
  return judge({ sent, deadLetters, witnesses, nodeKills: [], allowsRepeats: true, hasNewLeader: () => true });
}
