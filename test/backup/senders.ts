// Sends jobs and prices until it is killed: senders.ts BOOTSTRAP
import { setTimeout as delay } from "node:timers/promises";
import { Ottla } from "@ottla/client";
import { sendJobs } from "../fault/jobs/sender.ts";
import { priceAt } from "./shop.ts";

const PRICES_AT_ONCE = 10;
/** So that the few workers keep up. */
const JOBS_PER_SECOND = 60;
const [bootstrap = ""] = process.argv.slice(2);
await using ottla = new Ottla({ bootstrap: bootstrap.split(",") });
await Promise.all([sendJobs(ottla, new AbortController().signal, () => Promise.resolve(), JOBS_PER_SECOND), sendPrices()]);

/** A failed send ends the process, because the offsets of later ones would be unknown. */
async function sendPrices(): Promise<never> {
  const producer = ottla.producer({ deliveryTimeoutMs: 120_000 });
  for (let offset = 0; ; offset += PRICES_AT_ONCE) {
    await producer.sendAll(
      "prices",
      Array.from({ length: PRICES_AT_ONCE }, (_, at) => priceAt(offset + at)),
    );
    await delay(100);
  }
}
