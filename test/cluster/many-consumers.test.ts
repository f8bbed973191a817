import { delay } from "@ottla/runtime";
import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

/** More than the 100 requests that a broker takes from one stream at a time. */
const CONSUMERS = 250;

/** Starts idle consumers on one client, and measures in simulated time what else that client does. */
async function withIdleConsumers(
  kind: "group" | "shareGroup" | "assign",
  bootstrap: string,
): Promise<{ callMs: number; deliveryMs: number }> {
  await using nodes = new SimulatedNodes();
  const { clock } = nodes;
  await nodes.start([1]);
  const ottla = nodes.client(bootstrap);
  const admin = ottla.admin();
  for (const name of ["quiet", "orders"]) await clock.run(admin.createTopic({ name, partitions: 1 }));
  let onRecord = (): void => {};
  const running = Array.from({ length: CONSUMERS }, (_, index) => {
    const topics = [index === CONSUMERS - 1 ? "orders" : "quiet"];
    const run = { eachRecord: () => onRecord() };
    if (kind === "assign") return ottla.consumer({ assign: topics }).run(run);
    if (kind === "group") return ottla.consumer({ group: `g${index}`, topics }).run(run);
    return ottla.consumer({ shareGroup: `g${index}`, topics }).run(run);
  });
  await clock.run(delay(clock, 3_000));
  const timed = async (work: () => Promise<unknown>): Promise<number> => {
    const startedMs = clock.monotonicMs();
    await clock.run(work());
    return clock.monotonicMs() - startedMs;
  };
  const producer = ottla.producer();
  let callMs = 0;
  let deliveryMs = 0;
  for (let round = 0; round < 3; round++) {
    const deliver = (): Promise<unknown> =>
      Promise.all([new Promise<void>((resolve) => (onRecord = resolve)), producer.send("orders", { value: "tea" })]);
    callMs = Math.max(callMs, await timed(() => admin.describeTopics(["orders"])));
    deliveryMs = Math.max(deliveryMs, await timed(deliver));
  }
  await clock.run(Promise.all([ottla.close(), ...running]));
  return { callMs, deliveryMs };
}

test.each([
  ["groups over gRPC", "group", "node-1:9093"],
  ["groups over Kafka's protocol", "group", "node-1:9092"],
  ["consumers without a group", "assign", "node-1:9093"],
  ["share consumers", "shareGroup", "node-1:9093"],
] as const)("hundreds of idle %s on one client delay neither its calls nor its records", async (_, kind, bootstrap) => {
  const { callMs, deliveryMs } = await withIdleConsumers(kind, bootstrap);
  expect(callMs).toBeLessThan(100);
  expect(deliveryMs).toBeLessThan(100);
});
