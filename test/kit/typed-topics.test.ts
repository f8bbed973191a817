import { json, Ottla, topic } from "@ottla/client";
import { avro } from "@ottla/schemas";
import { explore, type Scene, useCluster } from "@ottla/test";
import { describe, expect, expectTypeOf, test } from "vitest";

const orderSchema = { type: "record", name: "Order", fields: [{ name: "id", type: "int" }] } as const;
const orders = topic("orders", avro<{ id: number }>(orderSchema), { tombstones: false });
const totals = topic("totals", json<{ cents: number }>(), { key: json<number>() });
const validating = { "confluent.value.schema.validation": "true" };

describe("a cluster", () => {
  const cluster = useCluster({
    topics: [{ ...orders, configs: validating }, totals],
    users: { shop: { read: [orders], write: [orders] } },
  });

  test("sends and receives with the codecs and types of a topic", async () => {
    await cluster.send(totals, [
      { key: 7, value: { cents: 1 }, headers: { source: "web" } },
      { key: 7, value: null },
    ]);
    const received = await cluster.received(totals, 2);
    expect(received).toMatchObject([
      { key: 7, value: { cents: 1 }, headers: { source: "web" } },
      { key: 7, value: null },
    ]);
    expectTypeOf(received[0]?.value).toEqualTypeOf<{ cents: number } | null | undefined>();
    expectTypeOf(received[0]?.key).toEqualTypeOf<number | null | undefined>();
  });

  test.each([1, 2])("registers the schema of a topic in each test, and a service reads its records (%i)", async (id) => {
    await cluster.send(orders, { key: "ann", value: { id } });
    const { user, password, ca } = cluster.login("shop");
    const schemaRegistry = { url: cluster.schemaRegistry, username: user, password };
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap, user, password, tls: { ca }, schemaRegistry });
    for await (const { value } of ottla.consumer({ assign: [orders], offsetReset: "earliest", until: "end" }))
      await ottla.producer().send(orders, { value: { id: 10 * value.id } });
    expect((await cluster.received(orders, 2)).map(({ value }) => value.id)).toEqual([id, 10 * id]);
  });

  test("rejects what does not fit a topic", async () => {
    // @ts-expect-error The id is a number.
    await expect(cluster.send(orders, { value: { id: "1" } })).rejects.toThrow("its value cannot be written");
    // @ts-expect-error The topic has no tombstones.
    await expect(cluster.send(orders, { value: null })).rejects.toThrow("tombstones: false");
    await cluster.send("totals", { value: "no JSON" });
    await expect(cluster.received(totals, 1)).rejects.toThrow("Cannot read the value of totals-0");
  });

  test("takes a typed topic wherever it takes a name", async () => {
    const refunds = topic("refunds", avro<{ id: number }>(orderSchema, { idLocation: "header" }));
    expect(await cluster.createTopic(refunds, { partitions: 2 })).toMatchObject({ name: "refunds", partitions: 2 });
    expect(await cluster.leaderOf(refunds, 1).id).toBe(1);
    await cluster.send(refunds, { value: { id: 3 }, deliverAt: Date.now() });
    expect(await cluster.received(refunds, 1)).toMatchObject([{ value: { id: 3 } }]);
    await cluster.answer("Produce", "INVALID_RECORD", { topic: orders });
    const { user, password, ca } = cluster.login("shop");
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap, user, password, tls: { ca } });
    await expect(ottla.producer().send("orders", { value: null })).rejects.toThrow("A test has injected this error");
  });
});

describe("explore", () => {
  // A hyphen is invalid in Avro, but Debezium writes such names.
  const copies = topic("copies", avro<{ id: number }>({ ...orderSchema, namespace: "shop-db.public" }), { tombstones: false });
  const spawnPrograms = ({ spawn }: Scene): void => {
    const shop = async (ottla: Ottla): Promise<void> => {
      for (const id of [1, 2, 3]) await ottla.producer().send(orders, { key: "ann", value: { id } });
    };
    spawn("shop", shop, { dies: false });
    spawn("copier", (ottla) => {
      const producer = ottla.producer();
      const consumer = ottla.consumer({ group: "copier", topics: [orders], offsetReset: "earliest" });
      return consumer.run({ eachRecord: async ({ key, value }) => void (await producer.send(copies, { key, value })) });
    });
  };

  test("gives programs a schema registry, and checks the records of typed topics", async () => {
    const options = { topics: [{ ...orders, configs: validating }, copies], seeds: 2, seconds: 600, faultSeconds: 4 };
    const seen: number[][] = [];
    await explore(options, (scene) => {
      spawnPrograms(scene);
      scene.check("all are copied", (records) => seen.push([...new Set(records(copies).map(({ value }) => value.id))]));
    });
    expect(seen).toEqual([
      [1, 2, 3],
      [1, 2, 3],
    ]);
  });

  test("names the fix if a check reads a typed topic whose schemas were not fetched", async () => {
    const explored = explore({ topics: ["orders", "copies"], seeds: 1, faultSeconds: 0 }, (scene) => {
      spawnPrograms(scene);
      scene.check("all are copied", (records) => records(copies));
    });
    await expect(explored).rejects.toThrow("list this typed topic");
  });
});
