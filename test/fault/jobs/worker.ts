// Many workers in one process, each with a client of its own: worker.ts BOOTSTRAP COUNT-IN-ANY-ORDER COUNT-IN-KEY-ORDER LONG-EVERY
// Writes a line for whatever happens to a job. Lines are in the file before a job goes on, so that they survive a kill.
import { writeSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { Ottla } from "@ottla/client";
import type { Logger } from "@ottla/host";
import { ATTEMPTS, groups, kindOf, nowMs, topics } from "./job.ts";
import { type JobEvent, lineOf } from "./journal.ts";

const [bootstrap = "", anyOrder = "", keyOrder = "", longEvery = ""] = process.argv.slice(2);

/** Writes into the file that is kept when the run fails. */
const write = (_: object, text?: string): void => void process.stderr.write(`${new Date().toISOString()} ${text ?? ""}\n`);
const logger: Logger = { debug() {}, info: write, warn: write, error: write, child: () => logger };

async function work(group: JobEvent["group"], order: { order?: "key" }): Promise<void> {
  await using ottla = new Ottla({ bootstrap: bootstrap.split(","), logger });
  await using consumer = ottla.consumer({ shareGroup: group, topics: [topics.jobs] });
  const note = (
    kind: JobEvent["kind"],
    { partition, offset }: Pick<JobEvent, "partition" | "offset">,
    more: Partial<JobEvent> = {},
  ): void => void writeSync(1, lineOf({ kind, group, partition, offset, attempt: 0, node: 0, atMs: nowMs(), ...more }));
  consumer.onDone = (record) => note("known", record);
  await consumer.run({
    ...order,
    concurrency: 4,
    retry: { attempts: ATTEMPTS, backoffMs: 50 },
    deadLetterTopic: topics.failed,
    eachRecord: async (record, delivery) => {
      const { attempt } = delivery;
      // A record may have waited here for its turn, while its partition got another leader.
      const atMs = "sinceMs" in delivery ? performance.timeOrigin + Number(delivery.sinceMs) : nowMs();
      note("received", record, { attempt, atMs, node: "node" in delivery ? Number(delivery.node) : 0 });
      note("begun", record, { attempt });
      const job = Number(record.value);
      // Some jobs last long enough for two leader changes.
      await delay(job % Number(longEvery) === 10 ? 8_000 : job % 100 === 0 ? 1_000 : job % 30);
      const kind = kindOf(job);
      if (kind === "hopeless" || (kind === "fails twice" && attempt <= 2)) {
        note("failed", record);
        throw new Error("this job fails on purpose");
      }
      note("done", record);
    },
  });
}

await Promise.all([
  ...Array.from({ length: Number(anyOrder) }, () => work(groups.any, {})),
  ...Array.from({ length: Number(keyOrder) }, () => work(groups.keyed, { order: "key" })),
]);
