import { delay, SeededRandom } from "@ottla/host";
import { expect, test } from "vitest";
import { numbered, usePGlite, world } from "./sql.test.kit.ts";

usePGlite();
const STEPS = 25;
const seeds = Array.from(
  { length: Math.ceil(10 / Number(process.env["SWEEP_STRIDE"])) },
  (_, at) => Number(process.env["SWEEP_SEED"]) + at + 1,
);

test.each(seeds)(
  "loaders that fill batches store each record once while they join, close, finish and freeze (seed %i)",
  { tags: "slow" },
  async (seed) => {
    await using w = await world();
    await w.run(w.ottla.admin().createTopic({ name: "clicks", partitions: 4 }));
    const random = new SeededRandom(seed);
    const failures: unknown[] = [];
    let loaders = 0;
    const load = (options: { until?: "end"; count?: number }) => {
      const machine = w.machine(`loader${++loaders}`);
      const consumer = w.client(machine).consumer({ group: "g", topics: ["clicks"], ...options });
      const running = consumer.runExactlyOnce({
        database: w.database,
        batch: { records: 25, waitMs: 20_000 },
        eachBatch: ({ records }, tx) =>
          tx.query("insert into seen (value) select unnest($1::text[])", [records.map(({ value }) => String(value))]),
      });
      return { machine, consumer, running: running.catch((error: unknown) => failures.push(error)) };
    };

    const producer = w.ottla.producer();
    const sent: string[] = [];
    const live = [load({})];
    const ending: Promise<unknown>[] = [];
    for (const step of numbered(STEPS)) {
      const records = numbered(1 + random.below(30), `${step}-`).map((value) => ({ value, partition: random.below(4) }));
      await w.run(producer.sendAll("clicks", records));
      sent.push(...records.map(({ value }) => value));
      const roll = random.below(10);
      if (roll < 2) live.push(load({}));
      if (roll === 2) ending.push(load({ until: "end" }).running);
      if (roll === 3) ending.push(load({ until: "end", count: 30 }).running);
      const chosen = roll === 4 || roll === 5 ? live.shift() : undefined;
      if (chosen !== undefined) {
        const { machine, consumer, running } = chosen;
        // A consumer that cannot reach the cluster for its first join fails.
        await w.run(consumer.assignment());
        machine.network.setFault({ stalled: roll === 5 });
        void delay(w.clock, roll === 5 ? 60_000 : 0).then(() => {
          machine.network.setFault({});
          return consumer.close();
        });
        ending.push(running);
      }
      await w.clock.advance(random.below(5_000));
    }
    await w.run(Promise.all([...ending, load({ until: "end" }).running]));

    expect(failures).toEqual([]);
    expect((await w.seen()).map(String).toSorted()).toEqual(sent.toSorted());
  },
);
