// Three nodes, a topic of three partitions, and ten times as many workers in a few processes. One of all these processes is killed again
// and again, and each acknowledged job must be done, or be in the dead-letter topic: npm run suite jobs -- --kills N --seed S
// With --restarts N the workers stay alive through N rolling restarts and N kills of a leader, and no job may run twice.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { type Admin, Ottla } from "@ottla/client";
import { ClusterProcesses } from "../rigs/cluster-processes.ts";
import { seeded } from "../support/seeded.ts";
import { groups, nowMs, topics } from "./jobs/job.ts";
import { Journal } from "./jobs/journal.ts";
import { Leaders } from "./jobs/leaders.ts";
import { sendJobs, type SentJob } from "./jobs/sender.ts";
import { type History, judge, placeOf, type Verdict } from "./jobs/verdict.ts";

const { values } = parseArgs({
  options: { kills: { type: "string", default: "10" }, restarts: { type: "string", default: "0" }, seed: { type: "string" } },
});
const restarts = Number(values.restarts);
const kills = Number(values.kills);
const seed = values.seed === undefined ? Date.now() % 1_000_000 : Number(values.seed);
const random = seeded(seed);
const partitions = 3;
const processNames = ["workers-1", "workers-2", "workers-3"];
/**
 * How many workers of each group a process has, how many jobs are sent a second, and one in how many jobs is long. Restarts are tested with
 * a light load and many long jobs, because a repeat is a fault there even if its cause is an overloaded machine.
 */
const load =
  restarts > 0 ? { anyOrder: 2, keyOrder: 1, perSecond: 15, longEvery: 20 } : { anyOrder: 10, keyOrder: 3, perSecond: 150, longEvery: 500 };
/** How many jobs may wait for workers, in all groups. */
const BACKLOG = 2_000;
/** Longer than a lock lasts. */
const SILENCE_MS = 60_000;
const program = fileURLToPath(new URL("jobs/worker.ts", import.meta.url));

const directory = await mkdtemp(join(tmpdir(), "ottla-jobs-"));
const running = new Map<string, { readonly child: ChildProcess; readonly journal: Journal }>();
const journals: Journal[] = [];
const nodeKills: History["nodeKills"][number][] = [];
try {
  const { faults } = await run();
  for (const { kind, text } of faults.slice(0, 20)) console.log(`${kind}: ${text}`);
  if (faults.length === 0) await rm(directory, { recursive: true });
  else
    console.log(
      `What nodes and workers wrote is kept in ${directory}; the same choices again: ${restarts > 0 ? `--restarts ${restarts}` : `--kills ${kills}`} --seed ${seed}`,
    );
  process.exitCode = faults.length === 0 ? 0 : 1;
} finally {
  for (const { child } of running.values()) child.kill("SIGKILL");
}

async function run(): Promise<Verdict> {
  console.log(`${restarts > 0 ? `${restarts} rolling restarts and kills of a leader` : `${kills} kills`}, seed ${seed}`);
  await using cluster = await ClusterProcesses.start({ directory, nodes: 3 });
  await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
  const admin = ottla.admin();
  await admin.createTopics(Object.values(topics).map((name) => ({ name, partitions, replicationFactor: 3 })));
  const leaders = new Leaders();
  const ending = new AbortController();
  const watching = leaders.watch(admin, ending.signal);
  const stopSending = new AbortController();
  const sending = sendJobs(
    ottla,
    stopSending.signal,
    async (sent) => {
      const ofAll = sent * Object.keys(groups).length;
      while (!stopSending.signal.aborted && ofAll - doneCount() > BACKLOG) await delay(200);
    },
    load.perSecond,
  );
  for (const name of processNames) await begin(name, cluster.bootstrap);

  await (restarts > 0 ? restartNodes(cluster, admin) : killProcesses(cluster));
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
    nodeKills,
    allowsRepeats: restarts === 0,
    hasNewLeader: (partition, fromMs, untilMs) => leaders.hasChanged(partition, fromMs, untilMs),
  });
  const count = (kind: string): number => verdict.faults.filter((fault) => fault.kind === kind).length;
  console.log(
    `${sent.length} jobs acknowledged, for ${Object.keys(groups).length} groups: ${verdict.done} done, ${verdict.deadLetters} dead letters, ${count("lost")} lost; ` +
      `begun again: ${verdict.again.workerKilled} whose worker was killed, ${verdict.again.leaderKilled} whose leader was killed, ${verdict.again.leaderMoved} whose leader handed over, ${verdict.again.lockEnded} whose lock had ended, ${verdict.again.unexplained} for no reason; ` +
      `${count("overtaken")} overtook another one of their key`,
  );
  return verdict;
}

async function killProcesses(cluster: ClusterProcesses): Promise<void> {
  const victims = [...cluster.nodeIds, ...processNames];
  for (let kill = 1; kill <= kills; kill += 1) {
    // A kill tests something only while workers are running jobs.
    await progress();
    await delay(random(1_000));
    // Nodes and workers take turns.
    const victim = victims[random(3) + (kill % 2 === 0 ? 0 : 3)] ?? "";
    if (typeof victim === "number") {
      await killNode(cluster, victim);
      await delay(random(3_000));
      await cluster.startNode(victim);
    } else {
      await end(victim);
      await delay(random(3_000));
      await begin(victim, cluster.bootstrap);
    }
    console.log(`kill ${kill}/${kills}: ${typeof victim === "number" ? `node ${victim}` : victim}, ${doneCount()} jobs done`);
  }
}

/** Each round is a rolling restart, a return to the preferred leaders, and the kill of a leader. */
async function restartNodes(cluster: ClusterProcesses, admin: Admin): Promise<void> {
  for (let round = 1; round <= restarts; round += 1) {
    for (const nodeId of cluster.nodeIds) {
      await progress();
      await cluster.stopNode(nodeId);
      await cluster.startNode(nodeId);
      await leadersWhenInSync(admin);
    }
    await admin.electLeaders();
    await progress();
    await delay(random(1_000));
    const victim = (await leadersWhenInSync(admin))[random(partitions)] ?? -1;
    await killNode(cluster, victim);
    await cluster.startNode(victim);
    await leadersWhenInSync(admin);
    console.log(`round ${round}/${restarts}: restarted all nodes, killed node ${victim}, ${doneCount()} jobs done`);
  }
}

/** Resolves with the leader of each partition once all replicas are in sync. */
async function leadersWhenInSync(admin: Admin): Promise<number[]> {
  for (const startedMs = nowMs(); nowMs() - startedMs < SILENCE_MS; await delay(100)) {
    const [topic] = await admin.describeTopics([topics.jobs]);
    const leaders = topic?.partitions.flatMap(({ leader, inSyncReplicas, replicas }) =>
      inSyncReplicas.length === replicas.length ? (leader ?? []) : [],
    );
    if (leaders?.length === partitions) return leaders;
  }
  throw new Error(`The replicas are not in sync after ${SILENCE_MS} ms: see ${directory}`);
}

async function killNode(cluster: ClusterProcesses, nodeId: number): Promise<void> {
  nodeKills.push({ nodeId, atMs: nowMs() });
  await cluster.killNode(nodeId);
}

async function begin(name: string, bootstrap: readonly string[]): Promise<void> {
  const journal = await Journal.create(join(directory, `${name}.${journals.length}.txt`));
  journals.push(journal);
  const errors = await open(join(directory, `${name}.log`), "a");
  const args = [
    "--import",
    "tsx",
    "--conditions=ottla-source",
    program,
    bootstrap.join(","),
    `${load.anyOrder}`,
    `${load.keyOrder}`,
    `${load.longEvery}`,
  ];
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
