import { expect, test } from "vitest";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import { fill, numbers, read } from "../consumer.test.kit.ts";

test("concurrent calls of next get one record each, in order", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t", 2);
  const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest", count: 40 });
  const iterator = consumer[Symbol.asyncIterator]();
  const answers = Promise.all(Array.from({ length: 42 }, () => iterator.next()));
  for (let partition = 0; partition < 2; partition++) await fill(cluster, "t", numbers(20), { partition });
  const results = await cluster.run(answers);
  expect(results.map(({ done }) => done)).toEqual(Array.from({ length: 42 }, (_, call) => call >= 40));
  for (let partition = 0; partition < 2; partition++) {
    const offsets = results.flatMap(({ done, value }) => (done !== true && value.partition === partition ? [value.offset] : []));
    expect(offsets).toEqual(numbers(20).map(Number));
  }
});

test("close ends every call of next that waits", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const consumer = cluster.client().consumer({ assign: ["t"] });
  const iterator = consumer.batches()[Symbol.asyncIterator]();
  const answers = Promise.all([iterator.next(), iterator.next(), iterator.next()]);
  cluster.clock.after(3_000, () => void consumer.close());
  expect(await cluster.run(answers)).toEqual([1, 2, 3].map(() => ({ done: true, value: undefined })));
});

test("return ends the calls of next that wait, and later records go to the next reader", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest" });
  const iterator = consumer[Symbol.asyncIterator]();
  const answers = Promise.all([iterator.next(), iterator.next()]);
  await cluster.clock.advance(1_000);
  await cluster.run(Promise.resolve(iterator.return?.()));
  expect((await cluster.run(answers)).map(({ done }) => done)).toEqual([true, true]);
  await fill(cluster, "t", numbers(3));
  expect(await read(cluster, consumer, 3)).toEqual(numbers(3));
});
