import { expect, test } from "vitest";
import { SchemaRecords } from "../codecs/schema-records.ts";
import { SchemaRegistry } from "./schema-registry.ts";

/** Answers other paths as Apicurio 2 does. */
function registryWith(bodies: Record<string, unknown>): SchemaRegistry {
  return new SchemaRegistry({
    request: async ({ path }) => {
      const body = bodies[path.replace(/\?.*/, "")];
      return { status: body === undefined ? 404 : 200, body: JSON.stringify(body ?? { error_code: 0, message: "No such path" }) };
    },
  });
}

test("bytes that look like a GUID are a bad record to a registry without GUIDs, but not to a wrong URL", async () => {
  const bytes = Buffer.alloc(20, 1);
  const records = new SchemaRecords(registryWith({ "/schemas/types": ["AVRO"] }));
  await records.prepare(bytes, [], "value");
  expect(() => records.decode(bytes, [], "value")).toThrow("which the registry does not have");
  await expect(new SchemaRecords(registryWith({})).prepare(bytes, [], "value")).rejects.toThrow("No such path");
});

test.each([
  ["BACKWARD", true],
  ["BACKWARD_TRANSITIVE", false],
])("a registry that checks only against single versions is asked by its level %s", async (compatibilityLevel, isCompatible) => {
  const registry = registryWith({
    "/config": { compatibilityLevel },
    "/subjects/s/versions": [1, 2],
    "/compatibility/subjects/s/versions/1": { is_compatible: false },
    "/compatibility/subjects/s/versions/2": { is_compatible: true },
  });
  expect(await registry.check("s", { type: "AVRO", text: '"int"', references: [] })).toMatchObject({ isCompatible });
});

test("tools read an id by the schema that it has in their topic's context", async () => {
  const linked = new SchemaRegistry({
    request: async ({ path }) => ({
      status: 200,
      body: JSON.stringify({ schema: path.endsWith("=linked-value") ? '"boolean"' : '"int"' }),
    }),
  });
  const records = new SchemaRecords(linked);
  const bytes = Uint8Array.of(0, 0, 0, 0, 1, 1);
  for (const topic of ["own", "linked"]) await records.prepare(bytes, [], "value", { topic });
  expect(["own", "linked"].map((topic) => records.decode(bytes, [], "value", topic)?.json)).toEqual(["-1", "true"]);
});
