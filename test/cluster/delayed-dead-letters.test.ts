import { expect, test } from "vitest";
import { restorable } from "./restorable.test.kit.ts";

const DAY_MS = 86_400_000;

test("a dead letter loses its delivery time only if that is beyond the retention of its topic", async () => {
  await using cluster = await restorable();
  const { clock } = cluster;
  await cluster.fresh((ottla) => ottla.admin().createTopic({ name: "jobs", partitions: 1, configs: { "retention.ms": "-1" } }));
  await cluster.fresh((ottla) => ottla.admin().createTopic({ name: "failed", partitions: 1, configs: { "retention.ms": "604800000" } }));
  const [soon, late] = [clock.wallMs() + DAY_MS, clock.wallMs() + 30 * DAY_MS];
  await cluster.send("jobs", [
    { value: "late", deliverAt: late },
    { value: "soon", deliverAt: soon },
  ]);
  const letters = await cluster.fresh(async (ottla) => {
    const eachRecord = (): Promise<void> => Promise.reject(new Error("cannot audit the job"));
    await ottla.consumer({ assign: ["jobs"], until: "end" }).run({ retry: { attempts: 1 }, deadLetterTopic: "failed", eachRecord });
    const found = [];
    for await (const letter of ottla.consumer({ assign: ["failed"], until: "end" }))
      found.push([String(letter.value), letter.header("ottla-deliver-at")?.toString()]);
    return found;
  });
  expect(letters).toEqual([
    ["late", undefined],
    ["soon", String(soon)],
  ]);
});
