import { DiskError } from "@ottla/host";
import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const joining = { "controller.quorum.bootstrap.servers": "node-1:9095" };

test.each(["node-1:9093", "node-1:9092"])(
  "the verdict at %s says when the files were checked, and shows a balance without counting it as a trouble",
  { tags: "slow" },
  async (address) => {
    await using nodes = new SimulatedNodes();
    const { clock } = nodes;
    // Only a balance that an operator starts moves partitions with one replica.
    await nodes.start([1], [], { "auto.balance.enable": "false" });
    const ottla = nodes.client();
    await clock.run(ottla.admin().createTopic({ name: "orders", partitions: 2 }));
    const producer = ottla.producer({ compression: "none" });
    for (let batch = 0; batch < 40; batch++)
      await clock.run(producer.send("orders", { value: new Uint8Array(50_000), partition: batch % 2 }));
    const admin = nodes.client(address, { protocol: address.endsWith("9092") ? "kafka" : "grpc" }).admin();
    await clock.advance(60_000);
    expect((await clock.run(admin.describeHealth())).brokers).toMatchObject([{ lastScrubMs: expect.any(Number) }]);

    await nodes.start([2], [], joining);
    await clock.run(ottla.admin().startBalance({ rate: 10_000 }));
    await clock.advance(15_000);
    expect(await clock.run(admin.describeHealth())).toMatchObject({
      verdict: "healthy",
      underWay: ["a balance (0 of 1 move done)", "1 partition is being moved"],
    });
  },
);

/** One broker with a topic, a producer that has written to it, and the reasons for the verdict at the Kafka listener. */
async function oneBroker(nodes: SimulatedNodes) {
  const { clock } = nodes;
  await nodes.start([1], []);
  const ottla = nodes.client();
  await clock.run(ottla.admin().createTopic({ name: "orders", partitions: 1 }));
  const producer = ottla.producer();
  await clock.run(producer.send("orders", { value: "tea" }));
  const admin = nodes.client("node-1:9092", { protocol: "kafka" }).admin();
  const troubles = async (): Promise<readonly string[]> => (await clock.run(admin.describeHealth())).troubles;
  return { clock, ottla, producer, troubles, disk: nodes.host(1).disk };
}

test("a disk that hangs is a trouble although no other broker can take over, and only while it hangs", { tags: "slow" }, async () => {
  await using nodes = new SimulatedNodes();
  const { clock, producer, troubles, disk } = await oneBroker(nodes);
  disk.hang();
  const sent = producer.send("orders", { value: "coffee" });
  await clock.advance(2_000);
  const atFirst = await troubles();
  await clock.advance(10_000);
  const later = await troubles();
  disk.resume();
  await clock.run(sent);
  expect([atFirst, later, await troubles()]).toEqual([[], [expect.stringMatching(/^the disk of broker 1 hangs/)], []]);
});

test("a broker whose whole disk hangs still describes its logs, and the verdict names the disk", { tags: "slow" }, async () => {
  await using nodes = new SimulatedNodes();
  const { clock, ottla, troubles, disk } = await oneBroker(nodes);
  // The broker measures its free space every few seconds.
  await clock.advance(6_000);
  const [before] = await clock.run(ottla.admin().describeLogDirs());
  const sizes = { totalBytes: before?.totalBytes, freeBytes: before?.freeBytes, partitions: [{ topic: "orders" }] };
  using _ = { [Symbol.dispose]: () => disk.resume() };
  disk.hang(() => true);
  for (const client of [ottla, nodes.client("node-1:9092", { protocol: "kafka" })])
    expect(await clock.run(client.admin().describeLogDirs({ nodes: [1], timeoutMs: 900 }))).toMatchObject([sizes]);
  await clock.advance(10_000);
  expect(await troubles()).toEqual([expect.stringMatching(/^the disk of broker 1 hangs/)]);
  disk.resume();
  await clock.advance(1_000);
  expect(await troubles()).toEqual([]);
});

test.each(["healed", "deleted"])("a log that cannot be opened is a trouble until it is %s", { tags: "slow" }, async (end) => {
  await using nodes = new SimulatedNodes();
  const { clock, ottla, troubles, disk } = await oneBroker(nodes);
  disk.fault = (operation, path) =>
    (operation === "list" || operation === "exists") && path.startsWith("/data/log/")
      ? new DiskError(operation, path, "EMFILE")
      : undefined;
  await clock.run(ottla.admin().createTopic({ name: "refunds", partitions: 1 }));
  await clock.advance(3_000);
  expect(await troubles()).toEqual(["broker 1 cannot open or write to 1 partition (its log says why)"]);
  if (end === "healed") disk.fault = null;
  else await clock.run(ottla.admin().deleteTopics(["refunds"]));
  await clock.advance(3_000);
  expect(await troubles()).toEqual([]);
});
