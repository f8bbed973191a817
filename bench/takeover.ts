// How long the partitions of a program stand still when one of its two processes is killed: from SIGKILL until the other process has
// written results for all of them. On three nodes, first without and then with a copy of the state in the other process. The variable MB
// sets the size of the state in megabytes (100), --rounds N how often a process is killed.
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Ottla } from "@ottla/client";
import { ClusterProcesses } from "../test/rigs/cluster-processes.ts";
import { type Click, clicks, counted, CountingProcess } from "../test/streams/counting-process.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine } from "./support/report.ts";
import { untilTrue } from "../test/support/wait.ts";

const partitions = 4;
const fillerBytes = 1_000;
const keysPerPartition = (Number(process.env["MB"] ?? 100) * 1e6) / fillerBytes / partitions;
const withinMs = 300_000;

const { rounds, directory } = await benchOptions();

async function takeovers(bootstrap: readonly string[], place: string, standbys: number): Promise<number[]> {
  await using ottla = new Ottla({ bootstrap });
  await ottla.admin().createTopics([clicks, counted].map(({ name }) => ({ name, partitions, replicationFactor: 3 })));
  await fill(ottla);
  const programs = [new CountingProcess(bootstrap, join(place, "a"), standbys), new CountingProcess(bootstrap, join(place, "b"), standbys)];
  /** The time at which the latest click with a result was sent, by its key. Each partition has one such key, see {@link liveKey}. */
  const latest = new Map<string | null, number>();
  const reader = ottla.consumer({ assign: [counted] });
  const reading = reader.run({ eachRecord: ({ key, value }) => void latest.set(key, value?.atMs ?? 0) });
  const ending = new AbortController();
  const load = send(ottla, ending.signal);
  const times: number[] = [];
  try {
    for (let round = 0; round < rounds; round += 1) {
      await untilTrue(
        async () => programs.every((program) => program.isSettled(partitions / 2, (standbys * partitions) / 2)),
        withinMs,
        "both processes to be ready",
      );
      await delay(2_000);
      const victim = programs[round % 2];
      if (victim === undefined) break;
      const lost = victim.partitions;
      const killedMs = Date.now();
      await victim.kill();
      await untilTrue(
        async () => lost.every((partition) => (latest.get(liveKey(partition)) ?? 0) > killedMs),
        withinMs,
        "results of the other process",
      );
      times.push(Date.now() - killedMs);
      programs[round % 2] = new CountingProcess(bootstrap, join(place, round % 2 === 0 ? "a" : "b"), standbys);
    }
  } finally {
    await Promise.all(programs.map((program) => program.kill()));
    ending.abort();
    await load;
    await reader.close();
    await reading;
  }
  return times;
}

async function fill(ottla: Ottla): Promise<void> {
  await using producer = ottla.producer();
  const filler = "x".repeat(fillerBytes);
  for (let partition = 0; partition < partitions; partition += 1)
    for (let at = 0; at < keysPerPartition; at += 1_000)
      await producer.sendAll(
        clicks,
        Array.from({ length: 1_000 }, (_, n) => ({ partition, key: `${partition}-${at + n}`, value: { atMs: 0, filler } })),
      );
}

function liveKey(partition: number): string {
  return `live-${partition}`;
}

async function send(ottla: Ottla, signal: AbortSignal): Promise<void> {
  await using producer = ottla.producer({ lingerMs: 0 });
  const records = (): { partition: number; key: string; value: Click }[] =>
    Array.from({ length: partitions }, (_, partition) => ({
      partition,
      key: liveKey(partition),
      value: { atMs: Date.now(), filler: "" },
    }));
  while (!signal.aborted) {
    await producer.sendAll(clicks, records());
    await delay(10);
  }
}

console.log(machine());
for (const standbys of [0, 1]) {
  const place = join(directory, `${standbys}`);
  await using cluster = await ClusterProcesses.start({ directory: place });
  const times = await takeovers(cluster.bootstrap, place, standbys);
  console.log(line(standbys === 0 ? "without a copy" : "with a copy", times, "ms"));
}
