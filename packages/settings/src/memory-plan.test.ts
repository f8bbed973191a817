import { expect, test } from "vitest";
import { loadNodeConfig } from "./load.ts";
import { describeMemoryPlan, producerStatesWithinMemory, withMemoryPlan } from "./memory-plan.ts";

const MiB = 1 << 20;

function planFor(availableBytes: number | undefined, flags: Record<string, string> = {}) {
  return withMemoryPlan(loadNodeConfig({ flags }), availableBytes);
}

test.each([4096 * MiB, 64_000 * MiB, undefined])("a node with %s bytes keeps the defaults of all settings", (bytes) => {
  expect(planFor(bytes).config).toEqual({ ...loadNodeConfig({}).config, nodeMemoryBytes: bytes ?? -1 });
});

test("no budget falls when a node gets more memory", () => {
  const plans = [64, 192, 256, 512, 1024, 2048, 4096].map((mib) => describeMemoryPlan(planFor(mib * MiB).config));
  for (const name of Object.keys(plans[0] ?? {})) {
    const sizes = plans.map((plan) => plan[name] ?? NaN);
    expect(sizes, name).toEqual(sizes.toSorted((one, other) => one - other));
    expect(sizes[0], name).toBeLessThan(sizes.at(-1) ?? 0);
  }
});

test("an explicit setting wins over the plan, and the others are described with their planned values", () => {
  const { config, entries } = planFor(256 * MiB, { "queued.max.request.bytes": String(256 * MiB) });
  expect(config.queuedMaxRequestBytes).toBe(256 * MiB);
  expect(entries.get("log.cache.bytes")).toMatchObject({ value: String(6 * MiB), source: "default" });
});

test("node.memory.bytes wins over the limit of the process", () => {
  expect(planFor(64_000 * MiB, { "node.memory.bytes": String(256 * MiB) }).config).toEqual(planFor(256 * MiB).config);
});

test("the largest allowed message still fits into a small node's budget for requests", () => {
  expect(planFor(256 * MiB, { "grpc.max.message.bytes": String(64 * MiB) }).config.queuedMaxRequestBytes).toBe(64 * MiB);
});

test("the limit on producer states follows the memory and the heap limit, unless it is set", () => {
  const limit = (memoryBytes: number, heapLimitBytes: number, settings = {}): number =>
    producerStatesWithinMemory(planFor(memoryBytes, settings).config, heapLimitBytes);
  expect([limit(64 * MiB, 3e9), limit(256 * MiB, 3e9), limit(8000 * MiB, 3e8)]).toEqual([16_777, 27_962, 100_000]);
  expect(limit(256 * MiB, 3e8, { "producer.state.max.count": "7" })).toBe(7);
});
