// schedule-program.ts BOOTSTRAP TOPIC: runs a schedule that sends a record to each of the three partitions of TOPIC, until its parent
// disconnects. It tells its parent when it is in the middle of a tick.
import { setTimeout as delay } from "node:timers/promises";
import { Ottla } from "@ottla/client";

const [bootstrap = "", topic = ""] = process.argv.slice(2);
process.once("disconnect", () => process.exit(1));

void new Ottla({ bootstrap }).schedule({ name: topic, everyMs: 200 }).run({
  async eachTick({ scheduledAt, previousAt }, tx) {
    const value = JSON.stringify({ at: scheduledAt.getTime(), previous: previousAt?.getTime() ?? null, pid: process.pid });
    await tx.send(topic, { partition: 0, value });
    process.send?.("in a tick");
    await delay(20);
    for (const partition of [1, 2]) void tx.send(topic, { partition, value });
  },
});
