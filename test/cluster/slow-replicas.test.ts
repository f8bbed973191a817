import { linkProfiles } from "@ottla/host";
import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";
import { recordsOf } from "./client-link.test.kit.ts";

test("a producer keeps the VPN link from a leader to its follower busy", { tags: ["slow"] }, async () => {
  await using nodes = new SimulatedNodes();
  const { clock } = nodes;
  await nodes.start([1, 2, 3]);
  const ottla = nodes.client();
  await clock.run(ottla.admin().createTopic({ name: "t", assignments: [[1, 2]] }));
  const { roundTripMs, bytesPerSecond } = linkProfiles.vpn;
  nodes.host(1).network.setFault({ delayMs: roundTripMs / 2, bytesPerSecond }, "node-2");
  nodes.host(2).network.setFault({ delayMs: roundTripMs / 2, bytesPerSecond }, "node-1");
  const startedMs = clock.monotonicMs();
  await clock.run(ottla.producer().sendAll("t", recordsOf(20 * bytesPerSecond)), 120_000);
  expect(20_000 / (clock.monotonicMs() - startedMs)).toBeGreaterThan(0.7);
});

// The times are just after the producer has filled its window, and after a late acknowledgement has lowered the measured rate.
test.each([50, 9_000])("a partition that has waited %i ms for its follower holds up no other partition", { tags: ["slow"] }, async (ms) => {
  await using nodes = new SimulatedNodes();
  const { clock } = nodes;
  await nodes.start([1, 2, 3]);
  const ottla = nodes.client();
  const topics = [
    { name: "waiting", assignments: [[1, 2]] },
    { name: "working", assignments: [[1, 3]] },
  ];
  await clock.run(ottla.admin().createTopics(topics));
  const producer = ottla.producer();
  for (const { name } of topics) await clock.run(producer.sendAll(name, recordsOf(20_000)));
  nodes.host(2).disk.latencyMs = (operation) => (operation === "sync" ? 8_000 : 0);
  const waiting = producer.sendAll("waiting", recordsOf(2e6));
  await clock.advance(ms);
  await expect(clock.run(producer.send("working", { value: "1" }), 100)).resolves.toMatchObject({ topic: "working" });
  nodes.host(2).disk.latencyMs = () => 0;
  await clock.run(waiting);
});

test.each([
  { bootstrap: "node-1:9093", partitions: 1 },
  { bootstrap: "node-1:9093", partitions: 12 },
  { bootstrap: "node-1:9092", partitions: 1 },
  { bootstrap: "node-1:9092", partitions: 12 },
])(
  "a follower that is too slow for a producer at $bootstrap with $partitions partitions leaves the ISR, and the producer keeps its rate",
  { tags: ["slow"] },
  async ({ bootstrap, partitions }) => {
    await using nodes = new SimulatedNodes();
    const { clock } = nodes;
    await nodes.start([1, 2, 3]);
    const ottla = nodes.client(bootstrap);
    await clock.run(ottla.admin().createTopic({ name: "t", assignments: Array.from({ length: partitions }, () => [1, 2, 3]) }));
    const producer = ottla.producer();
    await clock.run(producer.sendAll("t", recordsOf(200_000)));
    nodes.host(1).network.setFault({ bytesPerSecond: 100_000 }, "node-3");
    const value = new Uint8Array(20_000);
    const sends = [];
    let acknowledged = 0;
    for (let sent = 0; sent < 1_800; sent++) {
      sends.push(producer.send("t", { key: String(sent), value }).then(() => acknowledged++));
      await clock.advance(50);
    }
    expect(acknowledged).toBeGreaterThan(0.95 * sends.length);
    nodes.host(1).network.setFault({}, "node-3");
    await clock.run(Promise.all(sends));
  },
);
