import type { Codec, SchemaRegistryOptions, TopicCodec } from "@ottla/client";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { protobufUnion } from "./protobuf-union.ts";
import { protobuf, type ProtobufOptions } from "./protobuf.ts";

const TEXT = 'syntax = "proto3"; message Deposit { int32 cents = 1; }';
const deposit = (options?: ProtobufOptions) => protobuf<{ cents: number }>(TEXT, options);
const UNKNOWN = { error_code: 40403, message: "Schema not found" };
let warnings: string[];

beforeEach(() => {
  warnings = [];
  vi.spyOn(process, "emitWarning").mockImplementation((warning) => void warnings.push(String(warning)));
});
afterEach(() => void vi.restoreAllMocks());

function registry(status: number, body: object): SchemaRegistryOptions {
  const options = { url: "http://registry.invalid", request: async () => ({ status, body: JSON.stringify(body) }) };
  return options;
}

async function read<T>(codec: Codec<T, never>, schemaRegistry: SchemaRegistryOptions | undefined, id: number, indexes = [0]): Promise<T> {
  const bound = codec.forTopic?.({ topic: "ledger", part: "value", schemaRegistry }) as TopicCodec<T, never>;
  const bytes = Uint8Array.of(0, 0, 0, 0, id, ...indexes, 8, 5);
  await bound.prepareDecode(bytes, [])?.(new AbortController().signal);
  return bound.decode(bytes, []);
}

test("a reader without a registry warns once that it cannot tell messages apart", async () => {
  await read(deposit({ checkMessage: false }), undefined, 1);
  expect(warnings).toEqual([]);
  const codec = deposit();
  for (const id of [1, 2, 3]) await read(codec, undefined, id);
  expect(warnings).toEqual([expect.stringMatching(/schemaRegistry.*checkMessage: false/)]);
});

test("a reader without a registry reads a position at which its own file has no message", async () => {
  expect(await read(deposit(), undefined, 1, [2, 2])).toEqual({ cents: 5 });
  expect(warnings).toHaveLength(1);
});

test.each([
  [404, UNKNOWN],
  [403, { error_code: 40301, message: "Denied" }],
])("records whose schema gets status %i are read with one warning, but not by a union", async (status, body) => {
  const [codec, options] = [deposit(), registry(status, body)];
  expect([await read(codec, options, 1), await read(codec, options, 2, [2, 2])]).toEqual([{ cents: 5 }, { cents: 5 }]);
  expect(warnings).toEqual([expect.stringMatching(/schema 1.*checkMessage: false/)]);
  await expect(read(protobufUnion({ codec }), options, 1)).rejects.toThrow(/does not have|Denied/);
});

test.each([
  ["a wrong login", 401, {}, { status: 401, retriable: false }],
  ["an outage", 503, {}, { status: 503, retriable: true }],
  ["another format", 200, { schema: '"int"' }, { name: "ValueError" }],
  ["an invalid schema", 200, { schemaType: "PROTOBUF", schema: "{" }, { name: "ValueError" }],
  ["indexes that the schema lacks", 200, { schemaType: "PROTOBUF", schema: TEXT }, { name: "ValueError" }],
])("the error for %s names the option that reads without the registry", async (_, status, body, error) => {
  const message = expect.stringContaining("checkMessage: false");
  await expect(read(deposit(), registry(status, body), 1, [2, 2])).rejects.toMatchObject({ ...error, message });
});
