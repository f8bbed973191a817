// Takes orders from the topic "orders" and writes a payment for each into the topic "payments", exactly once. Start several, each with a
// name of its own:
//
//   npx tsx examples/take-payments/take-payments.ts cashier-1
import { Ottla } from "@ottla/client";
import { takePayments } from "./cashier.ts";
import setup from "./setup.ts";

const stop = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => stop.abort());

await work(process.argv[2] ?? "cashier-1").catch((error: Error) => {
  console.error(error.message);
  process.exitCode = 1;
});

async function work(name: string): Promise<void> {
  await using ottla = new Ottla({ bootstrap: process.env.OTTLA_BOOTSTRAP ?? "localhost:9093" });
  await ottla.connect({ timeoutMs: 5_000 });
  // So that the example also runs on a new node, without `ottla apply`.
  for (const { name, partitions } of setup.topics) await ottla.admin().createTopic({ name, partitions }, { ifNotExists: true });
  await takePayments(ottla, name, stop.signal);
}
