import { expect, test } from "vitest";
import { FakeCluster } from "./testing/fake-cluster.test.kit.ts";

test("the first mistakes of a kafkajs user get an error that shows our form", async () => {
  await using cluster = await FakeCluster.start();
  const client = (options: object) => () => cluster.client(options);
  expect(client({ brokers: ["broker1:9093"] })).toThrow(/kafkajs; use bootstrap/);
  expect(client({ ssl: true })).toThrow(/use tls: true/);
  expect(client({ sasl: { mechanism: "plain" } })).toThrow(/use user and password/);
  expect(client({ constructor: 1 })).toThrow(/there is no such option/);

  const ottla = cluster.client();
  expect(() => ottla.consumer({ groupId: "billing" } as never)).toThrow(/use group, as in/);
  expect(() => ottla.consumer({ group: "billing", topics: ["orders"], fromBeginning: true } as never)).toThrow(/offsetReset: "earliest"/);
  await expect(ottla.consumer({ assign: ["orders"] }).run({ eachMessage: () => {} } as never)).rejects.toThrow(/use eachRecord/);
  const producer = ottla.producer();
  await expect(Reflect.apply(Reflect.get(producer, "send"), producer, [{ topic: "sales", messages: [{ value: "a" }] }])).rejects.toThrow(
    'send("sales", { key, value }), or sendAll("sales", messages)',
  );
  await expect(producer.send("sales", { value: "a", headers: { tag: ["a", "b"] as never } })).rejects.toThrow(/give a list of pairs/);
});
