// Counts the bird strikes of each year and state, from the topic "strikes":
//
//   npm run example track-activity/count
import { json, Ottla, topic } from "@ottla/client";

const strikes = topic("strikes", json<{ "Flight Date": string; "Origin State": string }>());

interface Window {
  readonly year: string;
  readonly counts: Map<string, number>;
}

/** The year that is being counted, for each partition. All strikes of a state are in the same partition, in the order of time. */
const windows = new Map<number, Window>();

const stop = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => stop.abort());

await count().catch((error: Error) => {
  console.error(error.message);
  process.exitCode = 1;
});

async function count(): Promise<void> {
  await using ottla = new Ottla({ bootstrap: process.env.OTTLA_BOOTSTRAP ?? "localhost:9093" });
  await ottla.connect({ timeoutMs: 5_000 });
  await ottla.admin().createTopic({ name: strikes.name, partitions: 3 }, { ifNotExists: true });

  await using consumer = ottla.consumer({
    group: "strike-counts",
    topics: [strikes],
    autoCommit: false,
    onAssigned: (partitions) => partitions.forEach(({ partition }) => windows.delete(partition)),
  });
  console.log("Counting");
  await consumer.run({
    signal: stop.signal,
    eachRecord: async ({ topic, partition, offset, value }) => {
      if (value === null) return;
      const year = value["Flight Date"].slice(0, 4);
      let window = windows.get(partition);
      if (window !== undefined && year < window.year)
        return console.warn(`Left out a strike of ${year}, which came after that year was printed`);
      if (window === undefined || window.year < year) {
        if (window !== undefined) print(window);
        window = { year, counts: new Map() };
        windows.set(partition, window);
        // Whoever goes on with this partition begins here, with the first strike of the year, and counts the whole year.
        // Without this commit they would begin a year earlier, which is no harm.
        await consumer.commit([{ topic, partition, offset }]).catch((error: Error) => console.warn(error.message));
      }
      const state = value["Origin State"];
      window.counts.set(state, (window.counts.get(state) ?? 0) + 1);
    },
  });
}

function print({ year, counts }: Window): void {
  const sorted = [...counts].toSorted(([, a], [, b]) => b - a);
  console.log(`${year}: ${sorted.map(([state, count]) => `${state} ${count}`).join(", ")}`);
}
