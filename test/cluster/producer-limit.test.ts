import { type Ottla, ProduceError } from "@ottla/client";
import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";
import { clientAddress } from "./protocol.test.kit.ts";
import { cluster as startCluster } from "./three-nodes.test.kit.ts";

test("a producer that brokers have no room for retries, and its records are stored once and in order", { tags: "slow" }, async () => {
  await using cluster = await startCluster({
    "producer.state.max.count": 4,
    "producer.id.expiration.ms": 5000,
    "log.retention.check.interval.ms": 1000,
  });
  const { ottla, clock } = cluster;
  await clock.run(ottla.admin().createTopic({ name: "logs", partitions: 1 }));
  const early = ["a", "b", "c", "d"];
  for (const value of early) await clock.run(ottla.producer({ lingerMs: 0 }).send("logs", { value }));
  const producer = ottla.producer({ lingerMs: 0 });
  const late = Array.from({ length: 20 }, (_, at) => String(at));
  let acknowledged = 0;
  const sent: Promise<unknown>[] = [];
  for (const value of late) {
    sent.push(producer.send("logs", { value }).then(() => acknowledged++));
    await clock.advance(100);
  }
  expect(acknowledged).toBe(0);
  await clock.run(Promise.all(sent));
  expect(await clock.run(valuesIn(ottla))).toEqual([...early, ...late]);
});

test.each([
  { what: "is recognized while the broker knows the producer", expirationMs: 86_400_000, outcome: "delivered" },
  { what: "fails once the broker has forgotten the producer", expirationMs: 60_000, outcome: "unknown" },
])("a retry after more than five minutes $what, and is not stored twice", { tags: "slow" }, async ({ expirationMs, outcome }) => {
  await using nodes = new SimulatedNodes(1);
  const { clock, program } = nodes;
  await clock.run(nodes.starting([1], [1], { "producer.id.expiration.ms": expirationMs, "log.retention.check.interval.ms": 10_000 }));
  const ottla = nodes.client([clientAddress(1)]);
  await clock.run(ottla.admin().createTopic({ name: "logs", partitions: 1 }));
  const producer = ottla.producer({ lingerMs: 0, deliveryTimeoutMs: 3_600_000 });
  await clock.run(producer.send("logs", { value: "first" }));
  // The batch arrives, but its acknowledgement does not.
  nodes.host(1).network.setFault({ stalled: true });
  const sent = producer.send("logs", { value: "late" }).then(
    () => "delivered",
    (error: unknown) => (error instanceof ProduceError ? error.outcome : error),
  );
  await clock.advance(100);
  program.network.setFault({ stalled: true });
  nodes.host(1).network.reset();
  await clock.advance(310_000);
  for (const { network } of [program, nodes.host(1)]) network.setFault({});
  expect(await clock.run(sent)).toBe(outcome);
  await clock.run(producer.send("logs", { value: "next" }));
  expect(await clock.run(valuesIn(ottla))).toEqual(["first", "late", "next"]);
});

async function valuesIn(ottla: Ottla): Promise<string[]> {
  const values: string[] = [];
  await using consumer = ottla.consumer({ assign: ["logs"], until: "end" });
  for await (const { value } of consumer) values.push(String(value));
  return values;
}
