// Counts the sales of a shop by country and minute, and prints those of the present minute. The shop is made up and sells as long as this
// runs:
//
//   npm run example sales-per-minute
import { setTimeout as delay } from "node:timers/promises";
import { Ottla } from "@ottla/client";
import { type App, run } from "@ottla/streams";
import { perMinute } from "./sales.ts";
import { openShop, sell } from "./shop.ts";

const bootstrap = process.env.OTTLA_BOOTSTRAP ?? "localhost:9093";
const stop = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => stop.abort());

await main().catch((error: Error) => {
  if (stop.signal.aborted) return;
  console.error(error.message);
  process.exitCode = 1;
});

async function main(): Promise<void> {
  await using ottla = new Ottla({ bootstrap });
  await ottla.connect({ timeoutMs: 5_000 });
  await openShop(ottla);
  await using app = await run(perMinute, {
    bootstrap,
    id: "sales",
    listen: 0,
    signal: stop.signal,
    stateDirectory: process.env.STATE,
  });
  await Promise.race([app.finished, sell(ottla, stop.signal), show(app)]);
}

async function show(app: App): Promise<void> {
  while (!stop.signal.aborted) {
    await delay(2_000, undefined, { signal: stop.signal });
    const sales = [];
    for await (const [{ key, start }, { count, sum }] of app.store(perMinute).all({ from: "-1m" }))
      sales.push(`${new Date(start).toTimeString().slice(0, 5)} ${key}: ${count} orders, ${sum} €`);
    console.log(`${sales.sort().join("\n")}\n`);
  }
}
