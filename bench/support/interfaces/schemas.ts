import { type Codec, json, topic } from "@ottla/client";
import { avro, jsonSchema, protobuf } from "@ottla/schemas";
import { z } from "zod";
import { asText, type Order, orders, parseOrder } from "./orders.ts";
import type { Entry, Side, Trial } from "./trial.ts";

const FIELDS = { id: "int", customer: "string", total: "int", note: "string" };
export const AVRO: { type: string; name: string; fields: object[] } = {
  type: "record",
  name: "Order",
  fields: Object.entries(FIELDS).map(([name, type]) => ({ name, type })),
};
const PROTO = 'syntax = "proto3"; message Order { int32 id = 1; string customer = 2; int32 total = 3; string note = 4; }';
const ZOD = z.object({ id: z.number(), customer: z.string(), total: z.number(), note: z.string() });

function sendOrders({ ottla }: Trial, name: string, codec: Codec<Order>, all: readonly Order[]): Promise<unknown> {
  return ottla.producer().sendAll(
    topic(name, codec),
    all.map((value) => ({ key: value.customer, value })),
  );
}

/** A topic that holds the trial's orders as Avro. */
export function avroInput(trial: Trial): Promise<string> {
  return trial.sharedInput("avro", (name) => sendOrders(trial, name, avro<Order>(AVRO), orders(trial.count)));
}

/** An empty topic for whose values the registry has the Avro schema of orders. */
export async function avroTopic(trial: Trial): Promise<string> {
  const name = await trial.topic();
  const response = await fetch(`${trial.url}/registry/subjects/${name}-value/versions`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ schema: JSON.stringify(AVRO) }),
  });
  if (!response.ok) throw new Error(`The registry refused the schema: ${await response.text()}`);
  return name;
}

/** Reads the orders of a topic, and returns them as JSON. */
export async function storedAvro({ ottla }: Trial, name: string): Promise<string[]> {
  const records = await Array.fromAsync(ottla.consumer({ assign: [topic(name, avro<Order>(AVRO))], until: "end" }));
  return records.map(({ value }) => JSON.stringify(value));
}

function roundTrip(work: (trial: Trial, name: string, all: readonly Order[], seen: (Order | null)[]) => Promise<void>): Side {
  return async (trial) => {
    const [name, all] = [await trial.topic(), orders(trial.count)];
    const seen: (Order | null)[] = [];
    await trial.time(() => work(trial, name, all, seen));
    return seen.map((order) => `${order?.id} ${order?.customer} ${order?.total} ${order?.note}`);
  };
}

function typed(name: string, codec: () => Codec<Order>): Entry {
  return {
    name: `schemas: ${name}, written and read`,
    beside: "JSON.stringify and JSON.parse",
    counts: [100, 20_000],
    ours: roundTrip(async (trial, name, all, seen) => {
      await sendOrders(trial, name, codec(), all);
      for await (const { value } of trial.ottla.consumer({ assign: [topic(name, codec())], until: "end" })) seen.push(value);
    }),
    plain: roundTrip(async ({ ottla }, name, all, seen) => {
      await ottla.producer().sendAll(name, all.map(asText));
      for await (const { value } of ottla.consumer({ assign: [name], until: "end" })) seen.push(parseOrder(value));
    }),
  };
}

export const schemas: Entry[] = [
  typed("json with Zod", () => json(ZOD)),
  typed("avro", () => avro<Order>(AVRO)),
  typed("protobuf", () => protobuf<Order>(PROTO)),
  typed("jsonSchema", () => jsonSchema<Order>(z.toJSONSchema(ZOD))),
];
