import { mkdirSync, mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir, totalmem } from "node:os";
import { dirname, join } from "node:path";
import { expect, test, vi } from "vitest";
import { processMemoryLimit } from "./memory-limit.ts";

const MIB = 2 ** 20;
const V1_UNLIMITED = "9223372036854771712";

/** @param files the contents of /sys/fs/cgroup */
function limitMib(memberships: string | null, files: Record<string, string | number>): number {
  using root = mkdtempDisposableSync(join(tmpdir(), "ottla-cgroups-"));
  const write = (path: string, content: string | number): void => {
    mkdirSync(dirname(join(root.path, path)), { recursive: true });
    writeFileSync(join(root.path, path), `${content}\n`);
  };
  if (memberships !== null) write("proc/self/cgroup", memberships);
  for (const [path, content] of Object.entries(files)) write(`sys/fs/cgroup/${path}`, content);
  return processMemoryLimit(root.path) / MIB;
}

test.each([
  ["max", 256 * MIB],
  [256 * MIB, "max"],
  [256 * MIB, 512 * MIB],
])("with cgroups v2, the lower of a slice's limit %s and its service's limit %s counts", (slice, service) => {
  const files = { "shop.slice/memory.max": slice, "shop.slice/ottla.service/memory.max": service, "other.slice/memory.max": MIB };
  expect(limitMib("0::/shop.slice/ottla.service", files)).toBe(256);
});

test.each(["/", "/docker/7f", "/docker/7f/init"])("a container whose own cgroup is mounted as the root finds its limit from %s", (path) => {
  expect(limitMib(`0::${path}`, { "memory.max": 256 * MIB, "init/memory.max": "max" })).toBe(256);
  expect(limitMib(`4:memory:${path.replace("/init", "")}`, { "memory/memory.limit_in_bytes": 256 * MIB })).toBe(256);
});

test("with cgroups v1, the limit of a task that its container cannot see counts", () => {
  const stat = `rss 4096\nhierarchical_memory_limit ${512 * MIB}\nhierarchical_memsw_limit ${1024 * MIB}`;
  const files = { "memory/memory.limit_in_bytes": V1_UNLIMITED, "memory/memory.stat": stat };
  expect(limitMib("5:cpu,cpuacct:/\n4:hugetlb,memory:/ecs/task/container\n0::/", files)).toBe(512);
});

test("limits that only slow a process down do not count", () => {
  using _ = vi.spyOn(process, "constrainedMemory").mockReturnValue(128 * MIB);
  expect(limitMib("0::/", { "memory.max": 512 * MIB, "memory.high": 128 * MIB })).toBe(512);
  const v1 = { "memory/memory.limit_in_bytes": V1_UNLIMITED, "memory/memory.soft_limit_in_bytes": 128 * MIB };
  expect(limitMib("4:memory:/", v1)).toBe(totalmem() / MIB);
});

test("a process that cannot read its cgroups takes the limit that Node.js reports", () => {
  using reported = vi.spyOn(process, "constrainedMemory").mockReturnValue(128 * MIB);
  expect(limitMib(null, {})).toBe(128);
  reported.mockReturnValue(0);
  expect(limitMib(null, {})).toBe(totalmem() / MIB);
});
