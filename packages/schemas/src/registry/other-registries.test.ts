import { ManualClock } from "@ottla/runtime";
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
])(
  "if a registry can only check single versions, the check covers the versions that the level %s requires",
  async (compatibilityLevel, isCompatible) => {
    const registry = registryWith({
      "/config": { compatibilityLevel },
      "/subjects/s/versions": [1, 2],
      "/compatibility/subjects/s/versions/1": { is_compatible: false },
      "/compatibility/subjects/s/versions/2": { is_compatible: true },
    });
    expect(await registry.check("s", { type: "AVRO", text: '"int"', references: [] })).toMatchObject({ isCompatible });
  },
);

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

test.each([true, false])("all subjects are listed by a registry that has pages: %s", async (hasPages) => {
  const all = ["a", "b", "c", "d", "e"];
  const registry = new SchemaRegistry({
    request: async ({ path }) => {
      const offset = Number(/[?&]offset=(\d+)/.exec(path)?.[1] ?? 0);
      return { status: 200, body: JSON.stringify(hasPages ? all.slice(offset, offset + 2) : all) };
    },
  });
  for (const deleted of [false, true]) expect(await registry.subjects({ deleted })).toEqual(all);
});

test("a rate limit is waited out for as long as the registry says, within a bound", async () => {
  const clock = new ManualClock();
  let opensAtMs = clock.monotonicMs() + 40_000;
  let requests = 0;
  const request = async () => {
    requests++;
    const retryAfterMs = opensAtMs - clock.monotonicMs();
    return retryAfterMs > 0 ? { status: 429, body: "", retryAfterMs } : { status: 200, body: "[1]" };
  };
  const registry = new SchemaRegistry({ request }, { maxWaitMs: 60_000, clock });
  expect(await clock.run(registry.versions("s"))).toEqual([1]);
  expect(requests).toBe(2);
  opensAtMs += 3_600_000;
  await expect(clock.run(registry.versions("s"))).rejects.toThrow("limits the rate of requests");
});
