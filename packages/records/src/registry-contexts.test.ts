import type { RecordView } from "@ottla/protocol";
import { SchemaRegistry } from "@ottla/schemas";
import { expect, test } from "vitest";
import { type Encoding, encodingOf } from "./encoding.ts";
import { RecordDecoder } from "./record-decoder.ts";
import { RecordEncoder } from "./record-encoder.ts";

const { signal } = new AbortController();
const BYTES = Buffer.from([0, 0, 0, 0, 1, 2, 65, 2, 66]);

/** The id 1 has the same fields in another order in the context of `linked-value`, and is forbidden in that of `secret-value`. */
const registry = new SchemaRegistry({
  request: async ({ path }) => {
    if (path.endsWith("=secret-value")) return { status: 403, body: '{"error_code":40301,"message":"Denied"}' };
    const isLinked = path.endsWith("=linked-value");
    const fields = (isLinked ? ["from", "to"] : ["to", "from"]).map((name) => ({ name, type: "string" }));
    const versions = (isLinked ? [":.far:other-value", ":.far:linked-value"] : ["own-value"]).map((subject) => ({ subject, version: 1 }));
    const schema = JSON.stringify({ type: "record", name: "Transfer", fields });
    return { status: 200, body: JSON.stringify(path.includes("/versions") ? versions : { schema }) };
  },
});

test("an id is encoded by the schema that it has in the context of the topic's subject", async () => {
  const encoder = await RecordEncoder.open(registry, "linked", encodingOf({ keySchema: "1", valueSchema: "1" }) as Encoding, signal);
  const record = { key: '{"to":"A","from":"B"}', value: '{"from":"A","to":"B"}' };
  expect(await encoder.encode({ record, line: 1, sharesLine: false })).toEqual({ key: BYTES, value: BYTES });
});

test("a schema id is resolved in each topic's own context, so a denial for one topic does not affect the others", async () => {
  const decoder = await RecordDecoder.open(registry);
  const read = async (topic: string): Promise<unknown> => {
    const record: RecordView = { topic, partition: 0, offset: 0, timestamp: 0, key: null, value: BYTES, headers: [] };
    const part = (await decoder.read(record, signal)).decoded?.value;
    return part?.json === undefined ? part?.error : part.schema.subject;
  };
  expect(await read("secret")).toContain("Denied");
  expect([await read("own"), await read("linked"), await read("own")]).toEqual(["own-value", ":.far:linked-value", "own-value"]);
});
