import { Ottla } from "@ottla/client";
import { memoryHost, silentLogger } from "@ottla/host";
import { expect, test } from "vitest";
import { BOOTSTRAP, cluster as startCluster } from "./three-nodes.test.kit.ts";

test.each([
  { poison: 0, options: { retry: { attempts: 2 } }, crashes: 6 },
  { poison: 4, options: { retry: { attempts: 2 } }, crashes: 6 },
  { poison: 9, options: { retry: { attempts: 2 } }, crashes: 6 },
  { poison: 4, options: {}, crashes: 9 },
])(
  "a job that kills its workers becomes a dead letter after $crashes crashes, and the nine beside it are done (offset $poison)",
  async ({ poison, options, crashes }) => {
    await using cluster = await startCluster();
    const { clock, ottla, program } = cluster;
    await clock.run(ottla.admin().createTopics([{ name: "jobs", partitions: 1 }, { name: "jobs-failed" }]));
    const jobs = Array.from({ length: 10 }, (_, offset) => String(offset));
    await clock.run(
      ottla.producer().sendAll(
        "jobs",
        jobs.map((value) => ({ value })),
      ),
    );

    const done: string[] = [];
    let killed = 0;
    /** Starts a worker on a machine of its own, and another one whenever it has died. */
    const startWorker = (number: number): void => {
      const host = memoryHost({ seed: 100 + number, beside: program, hostName: `worker-${number}` });
      const consumer = new Ottla({ bootstrap: BOOTSTRAP, host, logger: silentLogger }).consumer({
        shareGroup: "workers",
        topics: ["jobs"],
      });
      void consumer.run({
        concurrency: 10,
        ...options,
        deadLetterTopic: "jobs-failed",
        async eachRecord({ offset, value }) {
          await new Promise<void>((resolve) => void host.clock.after(offset === poison ? 10 : 100, resolve));
          if (offset !== poison) return void done.push(String(value));
          killed++;
          host.kill();
          clock.after(1_000, () => startWorker(number + 1));
          await new Promise(() => {});
        },
      });
    };
    startWorker(1);
    await clock.advance(60_000);

    const deadLetters: string[] = [];
    const reader = ottla.consumer({ assign: ["jobs-failed"], offsetReset: "earliest", until: "end" });
    await clock.run(reader.run({ eachRecord: ({ value }) => void deadLetters.push(String(value)) }));
    expect(killed).toBe(crashes);
    expect(deadLetters).toEqual([String(poison)]);
    expect(done.toSorted()).toEqual(jobs.toSpliced(poison, 1));
  },
);
