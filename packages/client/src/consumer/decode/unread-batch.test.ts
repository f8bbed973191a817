import { expect, test } from "vitest";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import { json, string } from "../../topic/codec.ts";
import { DeliveredRecord } from "./record.ts";
import type { UnreadRecord } from "./unread-record.ts";

test.each(["none", "gzip"] as const)(
  "unread batches give the same records as others, from any offset on (compression: %s)",
  async (compression) => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    const keys = ["short", "a key of more than twelve characters", "größe", "", "x".repeat(300), null];
    const sent = keys.map((key, at) => ({ key, value: at === 2 ? null : JSON.stringify({ at, text: key }), headers: { at: `${at}` } }));
    await cluster.run(cluster.client().producer({ compression }).sendAll("t", sent));
    for (let from = 0; from < sent.length; from++) {
      const assignment = { assign: [{ topic: "t", partition: 0, offset: from }], until: "end" } as const;
      const expected: unknown[] = [];
      await cluster.run(
        cluster
          .client()
          .consumer(assignment)
          .run({ eachRecord: (record) => void expected.push(record) }),
      );
      const read: UnreadRecord[] = [];
      const eachBatch = ({ records }: { readonly records: readonly { next(): UnreadRecord | null }[] }): void => {
        for (const batch of records) for (let record = batch.next(); record !== null; record = batch.next()) read.push(record);
      };
      await cluster.run(cluster.client().consumer(assignment).unread().run({ eachBatch }));
      expect(read.map((record) => new DeliveredRecord(record))).toEqual(expected);
      expect(read.map((record) => [record.decodeKey(string()), record.decodeValue(json<{ text: string }>())?.text])).toEqual(
        keys.slice(from).map((key, at) => [key, from + at === 2 ? undefined : key]),
      );
    }
  },
);

test("text that is not UTF-8 is an error in unread batches, too", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  await cluster.run(
    cluster
      .client()
      .producer()
      .send("t", { value: Buffer.from([0x22, 0xe9, 0x22]) }),
  );
  const consumer = cluster
    .client()
    .consumer({ assign: [{ topic: "t", offset: "beginning" }], until: "end" })
    .unread();
  const batches = cluster.run(consumer.batches()[Symbol.asyncIterator]().next());
  const record = (await batches).value?.records[0]?.next();
  for (const codec of [string(), json()]) expect(() => record?.decodeValue(codec)).toThrow(TypeError);
});
