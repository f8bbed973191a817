import { expect, test, vi } from "vitest";
import { nodeCodecs } from "./node-codecs.ts";

vi.mock("./addons.ts", () => ({ loadAddon: () => null }));

test.each(["snappy", "lz4", "zstd"] as const)("without an add-on, other work gets a turn between waiting %s batches", async (name) => {
  const codecs = nodeCodecs();
  const size = 1 << 16;
  const batch = await codecs.compress(name, new Uint8Array(size));
  let finished = 0;
  const batches = Array.from({ length: 40 }, () => codecs.decompress(name, batch, size).then(() => (finished += 1)));
  await new Promise((resolve) => setImmediate(resolve));
  expect(finished).toBeLessThan(batches.length);
  await Promise.all(batches);
});

test("snappy data that announces more than it can hold is rejected before that memory is allocated", async () => {
  const announces60MiB = Uint8Array.of(0x80, 0x80, 0x80, 30, 0, 1);
  await expect(nodeCodecs().decompress("snappy", announces60MiB, 64 << 20)).rejects.toThrow("6 bytes cannot expand to 62914560");
});
