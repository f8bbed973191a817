import { Ottla } from "@ottla/client";
import type { MemoryHost } from "@ottla/host";
import { expect, test } from "vitest";
import { grpcTest } from "./protocol.test.kit.ts";
import { cluster, IDS } from "./three-nodes.test.kit.ts";

/** One in a quick run, three in a long one. */
const rounds = process.env["SWEEP_STRIDE"] === "1" ? 3 : 1;

/** Sends to every partition, one record after the other, until told to stop. */
function sendSteadily(ottla: Ottla, clock: MemoryHost["clock"], partitions: number) {
  const producer = ottla.producer();
  const seen = { sent: 0, longestMs: 0, stop: false };
  const done = Promise.all(
    Array.from({ length: partitions }, async (_, partition) => {
      while (!seen.stop) {
        const atMs = clock.monotonicMs();
        await producer.send("orders", { value: `${partition}`, partition });
        seen.sent += 1;
        seen.longestMs = Math.max(seen.longestMs, clock.monotonicMs() - atMs);
        await new Promise<void>((resolve) => void clock.after(5, resolve));
      }
    }),
  );
  return { seen, done };
}

test("three nodes are a cluster and acknowledge a record that all of them hold, within 0.6 s of the last one's start", async () => {
  await using at = await cluster();
  const { clock, ottla } = at;
  const admin = ottla.admin();
  await clock.run(admin.createTopic({ name: "orders", partitions: 3, replicationFactor: 3 }));
  expect(await clock.run(ottla.producer().send("orders", { value: "a", partition: 0 }))).toMatchObject({ offset: 0 });
  expect(clock.monotonicMs()).toBeLessThan(600);
  const [topic] = await clock.run(admin.describeTopics(["orders"]));
  expect(topic?.partitions.map(({ inSyncReplicas }) => inSyncReplicas.toSorted())).toEqual([IDS, IDS, IDS]);
  expect(new Set(topic?.partitions.map(({ leader }) => leader)).size).toBe(3);
});

test("a rolling restart of all nodes fails no send, and none takes longer than 0.3 s", async () => {
  await using at = await cluster();
  const { clock, ottla } = at;
  await clock.run(ottla.admin().createTopic({ name: "orders", partitions: 6, replicationFactor: 3 }));
  const { seen, done } = sendSteadily(ottla, clock, 6);
  for (const id of IDS) {
    await clock.run(at.stop(id));
    await clock.run(at.start(id));
    await clock.advance(2000);
  }
  seen.stop = true;
  await clock.run(done);
  expect(seen.sent).toBeGreaterThan(1000);
  expect(seen.longestMs).toBeLessThanOrEqual(300);
  expect(at.health()).toEqual([true, true, true]);
});

test.each(IDS)("node %d is killed under load: nothing fails, sending goes on within 2 s, and it comes back in sync", async (id) => {
  await using at = await cluster();
  const { clock, ottla } = at;
  await clock.run(ottla.admin().createTopic({ name: "orders", partitions: 3, replicationFactor: 3 }));
  const { seen, done } = sendSteadily(ottla, clock, 3);
  await clock.advance(500);
  at.kill(id);
  await clock.advance(3000);
  expect(seen.longestMs).toBeLessThanOrEqual(2000);
  await clock.run(at.start(id));
  await clock.advance(2000);
  seen.stop = true;
  await clock.run(done);
  const [topic] = await clock.run(ottla.admin().describeTopics(["orders"]));
  expect(topic?.partitions.map(({ inSyncReplicas }) => inSyncReplicas.toSorted())).toEqual([IDS, IDS, IDS]);
});

test("the active controller, which leads partitions too, is cut off: sends continue within 5 s, and it comes back in sync", async () => {
  await using at = await cluster();
  const { clock, ottla } = at;
  const admin = ottla.admin();
  await clock.run(admin.createTopic({ name: "orders", partitions: 3, replicationFactor: 3 }));
  const { seen, done } = sendSteadily(ottla, clock, 3);
  // Long enough for leaders to be at home again after a round.
  for (let round = 0; round < rounds; round++) {
    await clock.advance(8000);
    const { controllerId } = await clock.run(admin.describeCluster());
    at.cutOff(controllerId);
    await clock.advance(6000);
    const [during] = await clock.run(admin.describeTopics(["orders"]));
    expect(during?.partitions.map(({ leader }) => leader === controllerId || leader === -1)).toEqual([false, false, false]);
    expect(seen.longestMs).toBeLessThanOrEqual(5000);
    at.heal(controllerId);
    await clock.advance(4000);
    const [after] = await clock.run(admin.describeTopics(["orders"]));
    expect(after?.partitions.map(({ inSyncReplicas }) => inSyncReplicas.toSorted())).toEqual([IDS, IDS, IDS]);
  }
  seen.stop = true;
  await clock.run(done);
});

grpcTest("a topic that was created a moment ago is found at every broker, and one that was never created is missing at once", async () => {
  await using three = await cluster();
  const { clock, program } = three;
  const ends = IDS.map((id) => new Ottla({ bootstrap: [`node-${id}:9093`], host: program }));
  const [creating, ...asking] = ends.map((end) => end.admin());
  const [asked] = asking;
  if (!creating || !asked) throw new Error("no client");
  // They know each other before, so that nothing but the question is measured.
  for (const end of ends) await clock.run(end.admin().listTopics());
  for (let at = 0; at < 20; at += 1) {
    await clock.run(creating.createTopic({ name: `t${at}`, partitions: 1 }));
    for (const admin of asking) expect(await clock.run(admin.describeTopics([`t${at}`]))).toMatchObject([{ name: `t${at}` }]);
  }
  const askedMs = clock.monotonicMs();
  await expect(clock.run(asked.listOffsets([{ topic: "never", partition: 0, at: "latest" }]))).rejects.toThrow('there is no topic "never"');
  expect(clock.monotonicMs() - askedMs).toBeLessThan(100);
  for (const end of ends) await clock.run(end.close());
});
