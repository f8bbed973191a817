// Reports each bird strike that cost more than a million dollars, from the topic "strikes":
//
//   npm run example track-activity/alert
import { json, Ottla, topic } from "@ottla/client";

const strikes = topic("strikes", json<Record<"Flight Date" | "Airport Name" | "Wildlife Species" | "Cost Total $", string>>());

const stop = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => stop.abort());

await watch().catch((error: Error) => {
  console.error(error.message);
  process.exitCode = 1;
});

async function watch(): Promise<void> {
  await using ottla = new Ottla({ bootstrap: process.env.OTTLA_BOOTSTRAP ?? "localhost:9093" });
  await ottla.connect({ timeoutMs: 5_000 });
  await ottla.admin().createTopic({ name: strikes.name, partitions: 3 }, { ifNotExists: true });

  await using consumer = ottla.consumer({ group: "strike-alerts", topics: [strikes], autoCommitIntervalMs: 100 });
  console.log("Watching");
  await consumer.run({
    signal: stop.signal,
    eachRecord: ({ value }) => {
      const cost = Number(value?.["Cost Total $"]);
      if (value === null || !(cost > 1_000_000)) return;
      console.log(`${value["Flight Date"]} ${value["Airport Name"]}: ${value["Wildlife Species"]}, $${cost.toLocaleString("en")}`);
    },
  });
}
