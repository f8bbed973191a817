import { expect, test } from "vitest";
import { objectStoreContract } from "../contract/object-store-contract.ts";
import { memoryHost } from "./memory-host.ts";
import type { ObjectFault } from "./memory-object-stores.ts";

const url = "memory://test";
const { signal } = new AbortController();

objectStoreContract("in memory", () => memoryHost().objectStores.open(url), 1005);

test.each<[ObjectFault | null, string, number, string[], string[]]>([
  [null, "stored", 10, ["a"], ["a"]],
  [{ slowMs: 90 }, "stored", 100, ["a"], ["a"]],
  ["fail", "unavailable", 10, [], []],
  ["refuse", "refused", 10, [], []],
  ["hang", "unavailable", 30_000, [], []],
  ["lose-answer", "unavailable", 10, ["a"], ["a"]],
  [{ lateMs: 500 }, "unavailable", 10, [], ["a"]],
])("an upload with the fault %j is %s after %d ms", async (fault, outcome, afterMs, keysThen, keysLater) => {
  const host = memoryHost();
  const { shared } = host.objectStores;
  shared.latencyMs = 10;
  shared.fault = () => fault;
  let ended: string | undefined;
  host.objectStores
    .open(url)
    .put("a", [], signal)
    .then(
      () => (ended = "stored"),
      (error: { kind: string }) => (ended = error.kind),
    );
  await host.clock.advance(afterMs - 1);
  expect(ended).toBeUndefined();
  await host.clock.advance(1);
  expect([ended, shared.bucket(url).keys()]).toEqual([outcome, keysThen]);
  host.crash();
  await host.clock.advance(1000);
  expect([shared.bucket(url).keys(), shared.requests.put]).toEqual([keysLater, 1]);
});

test("machines share the objects, but one that has crashed sends nothing", async () => {
  const host = memoryHost();
  const store = host.objectStores.open(url);
  await store.put("a", [Buffer.from("x")], signal);
  host.crash();
  await expect(store.remove(["a"], signal)).rejects.toThrow("the machine is off");
  for (const other of [host.restart(), memoryHost({ beside: host })])
    expect(await other.objectStores.open(url).get("a", null, signal)).toHaveLength(1);
});

test("an overwrite with other bytes is refused and remembered", async () => {
  const { objectStores } = memoryHost();
  await objectStores.open(url).put("a", [Buffer.from("x")], signal);
  await expect(objectStores.open(url).put("a", [Buffer.from("y")], signal)).rejects.toThrow("overwritten");
  expect(objectStores.shared.bucket(url).overwrites).toEqual(["a"]);
});

test("the requests of a machine share the bandwidth of each direction", async () => {
  const { clock, objectStores } = memoryHost();
  const store = objectStores.open(url);
  await store.put("a", [new Uint8Array(3000)], signal);
  objectStores.shared.fault = () => ({ slowMs: 100, bytesPerSecond: 1000 });
  const startMs = clock.monotonicMs();
  const requests = [
    store.get("a", null, signal),
    store.get("a", { position: 0, length: 1000 }, signal),
    store.put("b", [new Uint8Array(500)], signal),
  ];
  const endsMs = await clock.run(Promise.all(requests.map((request) => request.then(() => clock.monotonicMs() - startMs))));
  expect(endsMs).toEqual([4100, 2100, 600]);
});
