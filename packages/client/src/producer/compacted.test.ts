import { expect, test } from "vitest";
import { FakeCluster } from "../testing/fake-cluster.test.kit.ts";

test("a compacted topic gets the records with a key, and only those without one are refused", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t").configs.set("cleanup.policy", "compact");
  const producer = cluster.client().producer();
  const records = [
    { key: "a", value: "1" },
    { key: null, value: "2" },
    { key: "b", value: "3" },
  ];
  const sendAll = producer.sendAll("t", records);
  const sends = records.map((record) => producer.send("t", record));
  const [all, ...each] = await cluster.run(Promise.allSettled([sendAll, ...sends]));
  const message =
    'Cannot send a record without a key to "t": the topic is compacted (cleanup.policy), which keeps the last record of each key; give the record a key';
  const refused = { name: "ProduceError", error: "INVALID_RECORD", outcome: "not-appended", message };
  expect(each).toMatchObject([{ value: { offset: 2 } }, { reason: refused }, { value: { offset: 3 } }]);
  expect(all).toMatchObject({
    reason: {
      message: `1 of 3 records were not acknowledged; the first is records[1]: ${message}`,
      results: [{ offset: 0 }, refused, { offset: 1 }],
    },
  });
  expect(await cluster.values("t")).toEqual(["1", "3", "1", "3"]);
});

test("records need no key any more once the topic is no longer compacted", async () => {
  await using cluster = await FakeCluster.start();
  const { configs } = cluster.addTopic("t");
  configs.set("cleanup.policy", "compact");
  const producer = cluster.client().producer();
  await cluster.run(producer.send("t", { key: "a", value: "1" }));
  configs.delete("cleanup.policy");
  expect(await cluster.run(producer.send("t", { value: "2" }))).toMatchObject({ offset: 1 });
});

test("when a broker rejects a batch as invalid, the error advises sending only the valid records again", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  cluster.onProduce = () => ({ kind: "error", error: "INVALID_RECORD" });
  const producer = cluster.client().producer();
  const [one] = await cluster.run(Promise.allSettled([producer.send("t", { value: "1" }), producer.send("t", { value: "2" })]));
  expect(one).toMatchObject({
    reason: {
      message:
        "Cannot deliver 2 records to t-0: broker 1 (broker1:9093): as scripted. They are certainly not in the log; the valid ones may be sent again",
    },
  });
});
