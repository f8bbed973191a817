import { type Codec, Ottla, topic } from "@ottla/client";
import { protobuf, protobufUnion } from "@ottla/schemas";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, expectTypeOf, test } from "vitest";

let node: TestNode;
let ottla: Ottla;
let withoutRegistry: Ottla;

beforeAll(async () => {
  node = await TestNode.start();
  ottla = new Ottla({ bootstrap: node.bootstrap, schemaRegistry: node.schemaRegistry });
  withoutRegistry = new Ottla({ bootstrap: node.bootstrap });
});

afterAll(async () => {
  for (const part of [ottla, withoutRegistry, node]) await part[Symbol.asyncDispose]();
});

const DEPOSIT = "message Deposit { int32 cents = 1; }";
const WITHDRAWAL = "message Withdrawal { int32 amount = 1; }";
const file = (...messages: string[]): string => `syntax = "proto3"; package bank; ${messages.join(" ")}`;
const deposit = protobuf<{ cents: number }>(file(DEPOSIT, WITHDRAWAL));
const withdrawal = protobuf<{ amount: number }>(file(DEPOSIT, WITHDRAWAL), { message: "Withdrawal" });

async function send<T>(name: string, codec: Codec<T>, value: T): Promise<void> {
  await ottla.producer().send(topic(name, codec), { partition: 0, value });
}

async function read<T>(name: string, codec: Codec<T, never>, client = ottla): Promise<(T | null)[]> {
  const values: (T | null)[] = [];
  for await (const { value } of client.consumer({ assign: [topic(name, codec)], offsetReset: "earliest", until: "end" }))
    values.push(value);
  return values;
}

test("a record of another message of the file is rejected, with a registry or without", async () => {
  await send("one-file", withdrawal, { amount: 5 });
  await expect(read("one-file", deposit)).rejects.toThrow("is the message bank.Withdrawal, and this codec reads bank.Deposit");
  await expect(read("one-file", deposit, withoutRegistry)).rejects.toThrow("the message at the indexes [1]");
  expect(await read("one-file", withdrawal, withoutRegistry)).toEqual([{ amount: 5 }]);
});

test("a message is known by its name, wherever the writer's file has it", async () => {
  await send("moved", protobuf(file(WITHDRAWAL, DEPOSIT), { idLocation: "header" }), { amount: 5 });
  await expect(read("moved", deposit)).rejects.toThrow("is the message bank.Withdrawal");
  expect(await read("moved", withdrawal)).toEqual([{ amount: 5 }]);
  expect(await read("moved", protobuf(file(DEPOSIT), { checkMessage: false }))).toEqual([{ cents: 5 }]);
});

test("a union sends and reads the messages of several files", async () => {
  const fee = protobuf<{ reason: string }>(file("message Fee { string reason = 1; }"), { subjectNameStrategy: "topic-record" });
  const union = protobufUnion({ deposit, withdrawal, fee });
  await send("ledger", withdrawal, { amount: 1 });
  await send("ledger", union, { $type: "deposit", cents: 2 });
  await send("ledger", union, { $type: "fee", reason: "late" });
  const values = await read("ledger", union);
  expect(values).toEqual([
    { $type: "withdrawal", amount: 1 },
    { $type: "deposit", cents: 2 },
    { $type: "fee", reason: "late" },
  ]);
  for (const value of values) {
    if (value?.$type === "fee") expectTypeOf(value.reason).toEqualTypeOf<string>();
    expect(value && union.decode(union.encode(value))).toEqual(value);
  }
  await expect(read("ledger", protobufUnion({ deposit, withdrawal }))).rejects.toThrow("is the message bank.Fee");
  await expect(read("ledger", union, withoutRegistry)).rejects.toThrow("Give the client the option schemaRegistry");
  // @ts-expect-error There is no such member.
  expect(() => union.encode({ $type: "refund" })).toThrow('must be one of "deposit", "withdrawal", "fee"');
  expect(() => protobufUnion({ deposit, again: deposit })).toThrow("two of them are for bank.Deposit");
});
