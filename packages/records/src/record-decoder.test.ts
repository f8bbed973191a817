import { SchemaRegistry } from "@ottla/schemas";
import { expect, test } from "vitest";
import { RecordDecoder } from "./record-decoder.ts";
import { recordJson } from "./record-json.ts";

test("consecutive records with different schemas or Protobuf messages each get their own schema label", async () => {
  const schema = { schemaType: "PROTOBUF", schema: 'syntax = "proto3"; message Order { int32 id = 1; } message Refund { int32 id = 1; }' };
  const registry = new SchemaRegistry({
    request: async ({ path }) => ({ status: 200, body: JSON.stringify(path.includes("/versions") ? [] : schema) }),
  });
  const decoder = await RecordDecoder.open(registry);
  const { signal } = new AbortController();
  const labelOf = async (id: number, messageIndexes: number[]): Promise<string> => {
    const value = Buffer.from([0, 0, 0, 0, id, ...messageIndexes]);
    const record = await decoder.read({ topic: "orders", partition: 0, offset: 0, timestamp: 0, key: null, value, headers: [] }, signal);
    const { valueSchema } = JSON.parse(recordJson(record));
    return `${valueSchema.id} ${valueSchema.name}`;
  };
  const [order, refund] = [[0], [2, 2]];
  const labels = [await labelOf(1, order), await labelOf(1, refund), await labelOf(2, refund), await labelOf(1, order)];
  expect(labels).toEqual(["1 Order", "1 Refund", "2 Refund", "1 Order"]);
});
