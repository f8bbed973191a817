import { silentLogger } from "@ottla/runtime";
import { expect, test } from "vitest";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import { member } from "./group.test.kit.ts";

/** A member that joins a group whose partitions others have, and what it logs within ten seconds. */
async function newcomer(cluster: FakeCluster): Promise<string[]> {
  const said: string[] = [];
  const logger = { ...silentLogger, warn: (_: object, text: string) => void said.push(text) };
  const consumer = cluster.client({ logger }).consumer({ group: "g", topics: ["t"] });
  const running = consumer.run({ eachRecord: () => {} });
  await cluster.run(new Promise<void>((resolve) => cluster.clock.after(10_000, resolve)));
  await cluster.run(consumer.close());
  await cluster.run(running);
  return said;
}

test("a member that gets no partitions logs which members have them", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  member(cluster);
  await cluster.run(new Promise<void>((resolve) => cluster.clock.after(1_000, resolve)));
  const said = await newcomer(cluster);
  expect(said).toEqual([
    expect.stringMatching(
      /^the consumer waits for partitions of group "g": c at client has 1 of them; if that process was killed, its partitions are reassigned within/,
    ),
  ]);
});

test("a member that gets partitions logs nothing about waiting", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t", 2);
  member(cluster);
  expect(await newcomer(cluster)).toEqual([]);
});
