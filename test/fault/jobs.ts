// Three nodes, a topic of three partitions, and ten times as many workers in a few processes. One of all these processes is killed again
// and again, and each acknowledged job must be done, or be in the dead-letter topic: npm run suite jobs -- --kills N --seed S
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { Ottla } from "@ottla/client";
import { ClusterProcesses } from "../rigs/cluster-processes.ts";
import { seeded } from "../support/seeded.ts";
import { groups, nowMs, topics } from "./jobs/job.ts";
import { Journal } from "./jobs/journal.ts";
import { Leaders } from "./jobs/leaders.ts";
import { sendJobs, type SentJob } from "./jobs/sender.ts";
import { judge, placeOf, type Verdict } from "./jobs/verdict.ts";

const { values } = parseArgs({ options: { kills: { type: "string", default: "10" }, seed: { type: "string" } } });
const kills = Number(values.kills);
const seed = values.seed === undefined ? Date.now() % 1_000_000 : Number(values.seed);
const partitions = 3;
const processNames = ["workers-1", "workers-2", "workers-3"];
/** How many workers of each group a process has. */
const workers = { anyOrder: 10, keyOrder: 3 };
/** How many jobs may wait for workers, in all groups. */
const BACKLOG = 2_000;
/** Longer than a lock lasts. */
const SILENCE_MS = 60_000;
const program = fileURLToPath(new URL("jobs/worker.ts", import.meta.url));

const directory = await mkdtemp(join(tmpdir(), "ottla-jobs-"));
const running = new Map<string, { readonly child: ChildProcess; readonly journal: Journal }>();
const journals: Journal[] = [];
try {
  const { faults } = await run();
  for (const { kind, text } of faults.slice(0, 20)) console.log(`${kind}: ${text}`);
  if (faults.length === 0) await rm(directory, { recursive: true });
  else console.log(`What nodes and workers wrote is kept in ${directory}; the same choices again: --kills ${kills} --seed ${seed}`);
  process.exitCode = faults.length === 0 ? 0 : 1;
} finally {
  for (const { child } of running.values()) child.kill("SIGKILL");
}

async function run(): Promise<Verdict> {
  console.log(`${kills} kills, seed ${seed}`);
  const random = seeded(seed);
  await using cluster = await ClusterProcesses.start({ directory, nodes: 3 });
  await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
  const admin = ottla.admin();
  await admin.createTopics(Object.values(topics).map((name) => ({ name, partitions, replicationFactor: 3 })));
  const leaders = new Leaders();
  const ending = new AbortController();
  const watching = leaders.watch(admin, ending.signal);
  const stopSending = new AbortController();
  const sending = sendJobs(ottla, stopSending.signal, async (sent) => {
    const ofAll = sent * Object.keys(groups).length;
    while (!stopSending.signal.aborted && ofAll - doneCount() > BACKLOG) await delay(200);
  });
  for (const name of processNames) await begin(name, cluster.bootstrap);

  const victims = [...cluster.nodeIds, ...processNames];
  for (let kill = 1; kill <= kills; kill += 1) {
    // A kill proves something only while jobs are done.
    await progress();
    await delay(random(1_000));
    // Nodes and workers take turns.
    const victim = victims[random(3) + (kill % 2 === 0 ? 0 : 3)] ?? "";
    if (typeof victim === "number") {
      await cluster.killNode(victim);
      await delay(random(3_000));
      await cluster.startNode(victim);
    } else {
      await end(victim);
      await delay(random(3_000));
      await begin(victim, cluster.bootstrap);
    }
    console.log(`kill ${kill}/${kills}: ${typeof victim === "number" ? `node ${victim}` : victim}, ${doneCount()} jobs done`);
  }
  await progress();
  stopSending.abort();
  const sent = await sending;
  const deadLetters = await finished(ottla, sent);
  ending.abort();
  await watching;
  for (const name of processNames) await end(name);
  const verdict = judge({
    sent,
    deadLetters,
    witnesses: journals,
    hasNewLeader: (partition, fromMs, untilMs) => leaders.hasChanged(partition, fromMs, untilMs),
  });
  const count = (kind: string): number => verdict.faults.filter((fault) => fault.kind === kind).length;
  console.log(
    `${sent.length} jobs acknowledged, for ${Object.keys(groups).length} groups: ${verdict.done} done, ${verdict.deadLetters} dead letters, ${count("lost")} lost; ` +
      `begun again: ${verdict.again.workerKilled} whose worker was killed, ${verdict.again.newLeader} whose partition got another leader, ${verdict.again.lockEnded} whose lock had ended, ${count("repeated")} for no reason; ` +
      `${count("overtaken")} overtook another one of their key`,
  );
  return verdict;
}

async function begin(name: string, bootstrap: readonly string[]): Promise<void> {
  const journal = await Journal.create(join(directory, `${name}.${journals.length}.txt`));
  journals.push(journal);
  const errors = await open(join(directory, `${name}.log`), "a");
  const args = ["--import", "tsx", "--conditions=ottla-source", program, bootstrap.join(","), `${workers.anyOrder}`, `${workers.keyOrder}`];
  const child = spawn(process.execPath, args, { stdio: ["ignore", journal.fd, errors.fd] });
  await errors.close();
  running.set(name, { child, journal });
}

/** Kills a worker process. */
async function end(name: string): Promise<void> {
  const worker = running.get(name);
  if (!worker) throw new Error(`${name} does not run`);
  const { child, journal } = worker;
  if (child.exitCode !== null) throw new Error(`${name} has ended by itself (${child.exitCode}): see ${directory}/${name}.log`);
  journal.killedMs = nowMs();
  child.kill("SIGKILL");
  await once(child, "exit");
  running.delete(name);
}

function doneCount(): number {
  for (const journal of journals) journal.read();
  return journals.reduce((sum, journal) => sum + journal.doneCount, 0);
}

/** Resolves once workers have done further jobs. */
async function progress(): Promise<void> {
  const before = doneCount();
  for (const startedMs = nowMs(); doneCount() <= before; await delay(50))
    if (nowMs() - startedMs > SILENCE_MS) throw new Error(`No worker has done a job for ${SILENCE_MS} ms: see ${directory}`);
}

/** Waits until each job was done in both groups or is in the dead-letter topic, or until nothing has happened for long.
 * @returns the places of the dead letters */
async function finished(ottla: Ottla, sent: readonly SentJob[]): Promise<Set<string>> {
  const dead = new Set<string>();
  const stop = new AbortController();
  await using consumer = ottla.consumer({ assign: [{ topic: topics.failed, offset: "beginning" }], signal: stop.signal });
  const reading = (async () => {
    for await (const record of consumer) {
      const [group = "", partition, offset] = ["group", "partition", "offset"].map((name) => String(record.header(`dead-letter.${name}`)));
      dead.add(placeOf({ group, partition: Number(partition), offset: Number(offset) }));
    }
  })();
  const open = new Set(Object.values(groups).flatMap((group) => sent.map((job) => placeOf({ group, ...job }))));
  const seen = new Map<Journal, number>();
  for (let lastMs = nowMs(); open.size > 0 && nowMs() - lastMs < SILENCE_MS; await delay(200)) {
    const before = open.size;
    for (const journal of journals) {
      journal.read();
      for (const event of journal.events.slice(seen.get(journal) ?? 0)) if (event.kind === "done") open.delete(placeOf(event));
      seen.set(journal, journal.events.length);
    }
    for (const place of dead) open.delete(place);
    if (open.size < before) lastMs = nowMs();
  }
  stop.abort();
  await reading;
  return dead;
}
