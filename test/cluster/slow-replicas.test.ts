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
