import { expect, expectTypeOf, test } from "vitest";
import type { RecordOf } from "../consumer/api.ts";
import { ProduceError, RecordDecodeError } from "../errors.ts";
import type { Transaction } from "../producer/api.ts";
import type { Producer } from "../producer/producer.ts";
import { FakeCluster } from "../testing/fake-cluster.test.kit.ts";
import { json, type SchemaCodec } from "./codec.ts";
import { topic, type Topic } from "./topic.ts";

interface Order {
  readonly id: number;
}

const orders = topic("orders", json<Order>(), { tombstones: false });

test("only a topic without tombstones has values that are never null", () => {
  expectTypeOf<RecordOf<typeof orders>["value"]>().toEqualTypeOf<Order>();
  expectTypeOf<RecordOf<typeof orders>["key"]>().toEqualTypeOf<string | null>();
  expectTypeOf<RecordOf<{ topic: typeof orders; partition: 0 }>["value"]>().toEqualTypeOf<Order>();
  const explicit = topic("orders", json<Order>(), { tombstones: true });
  expectTypeOf<RecordOf<typeof explicit>["value"]>().toEqualTypeOf<Order | null>();
  expectTypeOf<RecordOf<typeof explicit>["key"]>().toEqualTypeOf<string | null>();
  const ordinary = topic("orders", json<Order>());
  expectTypeOf<RecordOf<typeof ordinary>["value"]>().toEqualTypeOf<Order | null>();
  const checked = topic("orders", json() as SchemaCodec<Order, { id?: number }>, { key: json<number>(), tombstones: false });
  expectTypeOf<RecordOf<typeof checked>["value"]>().toEqualTypeOf<Order>();
  expectTypeOf<RecordOf<typeof checked>["key"]>().toEqualTypeOf<number | null>();
  expectTypeOf(orders).toExtend<Topic<Order, string>>();
  expectTypeOf(async (transaction: Transaction, maybe: Order | null) => {
    await transaction.send(ordinary, { value: maybe });
    await transaction.send<Order, string>(ordinary, { value: null });
    await transaction.sendAll(checked, [{ key: 1, value: {} }]);
    // @ts-expect-error The value may be null.
    await transaction.send(orders, { value: maybe });
    // @ts-expect-error The value is of another type.
    await transaction.send(orders, { value: { id: "1" } });
  }).toBeFunction();
});

test("a topic of a union type without tombstones accepts each member of the union, and nothing else", () => {
  type Mail = { kind: "confirm"; order: string } | { kind: "report"; day: string };
  const mails = topic("mails", json<Mail>(), { tombstones: false });
  const levels = topic("levels", json<"low" | "high" | 0 | null>(), { tombstones: false });
  expectTypeOf(async (producer: Producer, transaction: Transaction, mail: Mail) => {
    await producer.send(mails, { value: { kind: "report", day: "Monday" } });
    await producer.sendAll(mails, [{ value: { kind: "report", day: "Monday" } }, { value: { kind: "confirm", order: "7" } }]);
    await transaction.send(mails, { value: { kind: "confirm", order: "7" } });
    await transaction.sendAll(mails, [{ value: mail }, { value: { kind: "confirm", order: "7" } }]);
    await producer.sendAll(levels, [{ value: "low" }, { value: 0 }]);
    // @ts-expect-error The field belongs to the other member.
    await producer.send(mails, { value: { kind: "report", order: "7" } });
    // @ts-expect-error No member has this field.
    await producer.send(mails, { value: { kind: "report", day: "Monday", hour: 9 } });
    // @ts-expect-error The union has no such member.
    await producer.send(levels, { value: "medium" });
    // @ts-expect-error The value must not be null.
    await producer.send(levels, { value: null });
  }).toBeFunction();
});

test("sending a tombstone to a topic without tombstones is rejected, and stores nothing", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("orders");
  const producer = cluster.client().producer();
  // @ts-expect-error The value must not be null.
  await expect(cluster.run(producer.send(orders, { key: "a", value: null }))).rejects.toThrow(ProduceError);
  // @ts-expect-error The value must not be null.
  await expect(cluster.run(producer.sendAll(orders, [{ value: { id: 1 } }, { value: null }]))).rejects.toThrow("tombstones: false");
  expect(await cluster.run(producer.send(orders, { key: null, value: { id: 2 } }))).toMatchObject({ offset: 0 });
});

test("a tombstone in a topic without tombstones is a decode error, which can be skipped", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("orders");
  const client = cluster.client();
  await cluster.run(client.producer().sendAll("orders", [{ value: '{"id":1}' }, { value: null }, { value: '{"id":3}' }]));
  const ids: number[] = [];
  const read = (onDecodeError: "stop" | "skip"): Promise<void> =>
    cluster.run(
      client
        .consumer({ assign: [orders], offsetReset: "earliest", until: "end", onDecodeError })
        .run({ eachRecord: ({ value }) => void ids.push(value.id) }),
    );
  const error: unknown = await read("stop").catch((reason: unknown) => reason);
  expect(error).toBeInstanceOf(RecordDecodeError);
  expect(error).toMatchObject({ offset: 1, message: expect.stringContaining("tombstones: false") });
  await read("skip");
  expect(ids).toEqual([1, 1, 3]);
});
