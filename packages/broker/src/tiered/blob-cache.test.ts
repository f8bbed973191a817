import { delay, memoryHost } from "@ottla/host";
import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { BlobCache } from "./blob-cache.ts";

const blob = (key: string) => pb.BlobRef.create({ key, length: 1000 });

/** A cache for one blob, with twenty downloads in its queue whose readers have left. */
function crowded() {
  const { clock } = memoryHost({ seed: 1 });
  const cache = new BlobCache(clock, () => delay(clock, 100).then(() => new Uint8Array(1000)), 1024);
  for (let count = 0; count < 20; count++) cache.hold(blob(`abandoned ${count}`));
  return { clock, cache };
}

test("downloads whose readers have left do not each block the cache for seconds", async () => {
  const { clock, cache } = crowded();
  const wanted = cache.hold(blob("wanted"));
  await clock.advance(20_000);
  expect(wanted.bytes).toHaveLength(1000);
});

test("a download whose reader keeps asking stays for that reader", async () => {
  const { clock, cache } = crowded();
  const [wanted, next] = [cache.hold(blob("wanted")), cache.hold(blob("next"))];
  while (wanted.bytes === null) {
    cache.touch(blob("wanted"));
    await clock.advance(500);
  }
  await clock.advance(3_000);
  expect(next.bytes).toBe(null);
});

test("a reader does not wait for the room that a blob takes which was only read ahead", async () => {
  const { clock } = memoryHost({ seed: 1 });
  const cache = new BlobCache(clock, (ref) => delay(clock, 100).then(() => new Uint8Array(ref.length)), 1024);
  expect(cache.readAhead(pb.BlobRef.create({ key: "later", length: 300 }))).not.toBe(null);
  const wanted = cache.hold(blob("wanted"));
  await clock.advance(300);
  expect(wanted.bytes).toHaveLength(1000);
});

test("a download counts as awaited once a reader reaches the blob that was read ahead", () => {
  const { clock } = memoryHost({ seed: 1 });
  const running: (() => boolean)[] = [];
  const cache = new BlobCache(clock, (_, isAwaited) => new Promise(() => running.push(isAwaited)), 1 << 20);
  for (const key of ["a", "b", "c"]) cache.readAhead(blob(key));
  cache.touch(blob("b"));
  void cache.read(blob("c"));
  expect(running.map((isAwaited) => isAwaited())).toEqual([false, true, true]);
});
