import { expect, test } from "vitest";
import { FakeCluster } from "./testing/fake-cluster.test.kit.ts";

test("typical mistakes of a kafkajs user get an error that shows how to write the call with Ottla", async () => {
  await using cluster = await FakeCluster.start();
  const client = (options: object) => () => cluster.client(options);
  expect(client({ brokers: ["broker1:9093"] })).toThrow(/kafkajs; use bootstrap/);
  expect(client({ ssl: true })).toThrow(/use tls: true/);
  expect(client({ sasl: { mechanism: "plain" } })).toThrow(/use user and password/);
  expect(client({ tls: { rejectUnauthorized: false } })).toThrow(/always checked/);
  expect(client({ tls: { ca: ["a", "b"] } })).toThrow(/it is a list; give one text/);
  expect(client({ constructor: 1 })).toThrow(/there is no such option/);

  const ottla = cluster.client();
  expect(() => ottla.consumer({ groupId: "billing" } as never)).toThrow(/use group, as in/);
  expect(() => ottla.consumer({ group: "billing", topics: ["orders"], fromBeginning: true } as never)).toThrow(/offsetReset: "earliest"/);
  await expect(ottla.consumer({ assign: ["orders"] }).run({ eachMessage: () => {} } as never)).rejects.toThrow(/use eachRecord/);
  expect(() => ottla.consumer({ group: "billing", topics: [/^orders/] as never })).toThrow("as in topics: /^orders/");
  expect(() => ottla.consumer({ group: "billing", topics: [{ topic: "orders" }] as never })).toThrow(/must be a string/);
  const admin = ottla.admin();
  await expect(admin.createTopics({ topics: [] } as never)).rejects.toThrow(/give them as a list/);
  await expect(admin.deleteTopics({ topics: [] } as never)).rejects.toThrow(/give them as a list/);
  await expect(admin.createTopic({ topic: "sales" } as never)).rejects.toThrow(/use name/);
  await expect(admin.createTopic({ name: "sales", numPartitions: 3 } as never)).rejects.toThrow(/use partitions/);
  await expect(ottla.producer({ transactionalId: "shop" }).transaction(undefined as never)).rejects.toThrow(/without a callback/);
  const producer = ottla.producer();
  await expect(Reflect.apply(Reflect.get(producer, "send"), producer, [{ topic: "sales", messages: [{ value: "a" }] }])).rejects.toThrow(
    'send("sales", { key, value }), or sendAll("sales", messages)',
  );
  await expect(producer.send("sales", { value: "a", headers: { tag: ["a", "b"] as never } })).rejects.toThrow(/give a list of pairs/);
});
