// Transactions of 100 records in three partitions, three nodes: transactions a second from 32 and from 1 000 producers, the 99th percentile
// of a commit at 20 transactions a second, and the brokers' CPU for each record of a transactional and of an idempotent producer. With
// --kafka-libs the same against Kafka, synced and unsynced.
// --rounds N  --kafka-libs DIR; in the environment: ONLY=throughput for the first figure alone, ONLY=latency for it and the percentile,
// SYNC_MS=N for a disk whose syncs take at least that long
import { CloudVolume } from "./support/cloud-volume.ts";
import { cpuSeconds, kafka, ottla, type Subject } from "./support/kafka-subject.ts";
import { createKafkaTopic } from "./support/kafka-topic.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine, ratio } from "./support/report.ts";
import { TransactionalProducer } from "./support/transactional-load.ts";

const topic = "payments";
const partitions = 12;
const warmUpSeconds = 60;
const secondsEach = 10;
/** Long enough for a meaningful percentile of the commits. */
const pacedSeconds = 40;
const pacedPerSecond = 20;
const many = 1_000;

const { rounds, kafkaLibs, directory } = await benchOptions();
const syncMs = process.env["SYNC_MS"];
const volume = syncMs === undefined ? null : new CloudVolume(directory, Number(syncMs));
const figures = new Map<string, number[]>();
const note = (what: string, value: number): void => void figures.set(what, [...(figures.get(what) ?? []), value]);

async function measure(who: string, startSubject: () => Promise<Subject>): Promise<void> {
  await using running = await (volume?.under(startSubject) ?? startSubject());
  const { bootstrap } = running;
  await createKafkaTopic(bootstrap, topic, partitions, running.topicConfigs, 3);

  const some = await start(bootstrap, 32);
  // A shorter warm-up would measure the compilers of V8 and of the JVM.
  await load(some, 0, warmUpSeconds);
  note(`${who}: transactions`, (await load(some, 0, secondsEach)).length / secondsEach);
  if (process.env["ONLY"] === "throughput") return await close(some);
  const commits = (await load(some, (1_000 * some.length) / pacedPerSecond, pacedSeconds)).sort((a, b) => a - b);
  note(`${who}: p99 of a commit`, commits[Math.floor(commits.length * 0.99)] ?? Number.NaN);
  await close(some);
  if (process.env["ONLY"] === "latency") return;

  const idempotent = await cpuOfRecords(running, null);
  note(`${who}: CPU of an idempotent producer's record, µs`, idempotent.recordMicros);
  const transactional = await cpuOfRecords(running, "steady");
  note(`${who}: CPU of a transactional producer's record, µs`, transactional.recordMicros);
  note(`${who}: CPU of the commit of ${partitions} partitions, ms`, transactional.commitMs);

  const all = await start(bootstrap, many);
  note(`${who}: transactions of ${many} producers`, (await load(all, 0, secondsEach)).length / secondsEach);
  await close(all);
}

async function start(bootstrap: string, count: number): Promise<TransactionalProducer[]> {
  const producers: TransactionalProducer[] = [];
  for (let at = 0; at < count; at += 1)
    producers.push(await TransactionalProducer.start({ bootstrap, topic, transactionalId: `producer-${at}` }));
  return producers;
}

async function close(producers: readonly TransactionalProducer[]): Promise<void> {
  for (const producer of producers) await producer.close();
}

/** Runs transactions with all producers at the same time.
 * @param everyMs the time between two transactions of one producer; 0: without a pause
 * @returns how long each commit took, in milliseconds */
async function load(producers: readonly TransactionalProducer[], everyMs: number, seconds: number): Promise<number[]> {
  const endMs = performance.now() + seconds * 1_000;
  const tookMs: number[] = [];
  await Promise.all(
    producers.map(async (producer, at) => {
      let nextMs = performance.now() + (everyMs * at) / producers.length;
      for (let turn = at; ; turn += 1) {
        const waitMs = nextMs - performance.now();
        if (waitMs > 0) await new Promise((resolve) => setTimeout(resolve, waitMs));
        if (performance.now() >= endMs) return;
        await Promise.all([34, 33, 33].map((records, nth) => producer.send((3 * turn + nth) % partitions, records, 100)));
        const startedMs = performance.now();
        await producer.commit();
        tookMs.push(performance.now() - startedMs);
        nextMs = everyMs === 0 ? 0 : nextMs + everyMs;
      }
    }),
  );
  return tookMs;
}

/** Sends records for ten seconds, about 100 000 in each transaction.
 * @returns the brokers' CPU for each record, and for each commit */
async function cpuOfRecords(
  { bootstrap, pids }: Subject,
  transactionalId: string | null,
): Promise<{ readonly recordMicros: number; readonly commitMs: number }> {
  const producer = await TransactionalProducer.start({ bootstrap, topic, transactionalId });
  let records = 0;
  const send = async (): Promise<void> => {
    await Promise.all(Array.from({ length: partitions }, (_, partition) => producer.send(partition, 1_000, 100)));
    records += 1_000 * partitions;
  };
  await send();
  const before = await cpuSeconds(pids);
  records = 0;
  let commits = 0;
  let inCommits = 0;
  for (const endMs = performance.now() + secondsEach * 1_000; performance.now() < endMs;) {
    for (let left = 8; left > 0; left -= 1) await send();
    if (transactionalId === null) continue;
    const beforeCommit = await cpuSeconds(pids);
    await producer.commit();
    // The partitions get their markers after the answer.
    await new Promise((resolve) => setTimeout(resolve, 200));
    inCommits += (await cpuSeconds(pids)) - beforeCommit;
    commits += 1;
  }
  const used = (await cpuSeconds(pids)) - before - inCommits;
  await producer.close();
  return { recordMicros: (1e6 * used) / records, commitMs: (1e3 * inCommits) / commits };
}

console.log(machine());
for (let round = 0; round < rounds; round += 1) {
  await measure("Ottla", () => ottla({ nodes: 3, policy: "commit", directory }));
  if (!kafkaLibs) continue;
  await measure("Kafka", () => kafka(kafkaLibs, { nodes: 3, policy: "commit", directory }));
  await measure("Kafka, unsynced", () => kafka(kafkaLibs, { nodes: 3, policy: "os", directory }));
}
for (const [what, values] of figures) {
  const unit = what.includes("CPU") ? "" : what.includes("p99") ? "ms" : "transactions/s";
  console.log(line(what, values, unit, unit === "transactions/s" ? 0 : 1));
}
if (kafkaLibs)
  for (const what of ["transactions", `transactions of ${many} producers`])
    if (figures.has(`Ottla: ${what}`))
      console.log(ratio(`${what}: Ottla over Kafka`, figures.get(`Ottla: ${what}`) ?? [], figures.get(`Kafka: ${what}`) ?? []));
