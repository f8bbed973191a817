import { expect, test } from "vitest";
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
  const read = async (): Promise<string[]> => {
    const values: string[] = [];
    await using consumer = ottla.consumer({ assign: ["logs"], until: "end" });
    for await (const { value } of consumer) values.push(String(value));
    return values;
  };
  expect(await clock.run(read())).toEqual([...early, ...late]);
});
