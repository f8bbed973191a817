import { linkProfiles, memoryHost } from "@ottla/host";
import { crc32c, pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { DamagedObjectError } from "./errors.ts";
import { PacedDownloads } from "./paced-downloads.ts";

const { signal } = new AbortController();
const content = new Uint8Array(2 << 20);
for (let at = 0; at < content.length; at += 999) content[at] = at % 251;
const blob = pb.BlobRef.create({ key: "a", length: content.length, crc: crc32c(content) });

async function linked({ roundTripMs, bytesPerSecond }: (typeof linkProfiles)["edge"]) {
  const { clock, objectStores } = memoryHost();
  const store = objectStores.open("memory://test");
  await store.put("a", [content], signal);
  objectStores.shared.fault = () => ({ slowMs: roundTripMs, bytesPerSecond });
  return { clock, stores: objectStores.shared, downloads: new PacedDownloads(store, clock) };
}

test.each(Object.entries(linkProfiles))("blobs arrive one after the other, and fill the %s link", async (_, link) => {
  const { clock, stores, downloads } = await linked(link);
  const count = 12;
  const read = downloads.reader(signal);
  const endsMs = await clock.run(Promise.all(Array.from({ length: count }, () => read(blob).then(() => clock.monotonicMs()))));
  const idealMs = (1000 * count * blob.length) / link.bytesPerSecond;
  expect(idealMs / Math.max(...endsMs)).toBeGreaterThan(0.6);
  expect(endsMs[0]).toBeLessThan(idealMs / 3);
  expect(stores.bytes.get).toBe(count * blob.length);
});

test("a blob that a reader waits for overtakes those that are read ahead", async () => {
  const { clock, downloads } = await linked(linkProfiles.edge);
  for (let count = 0; count < 4; count++) void downloads.reader(signal, () => false)(blob);
  await clock.advance(1000);
  await clock.run(downloads.reader(signal)(blob));
  expect(clock.monotonicMs()).toBeLessThan(30_000);
});

test("a request that hangs does not stop the other downloads", async () => {
  const { clock, stores, downloads } = await linked(linkProfiles.region);
  const faults = ["hang" as const];
  stores.fault = () => faults.pop();
  const read = downloads.reader(signal);
  const hanging = read(blob).catch((error: unknown) => error);
  await clock.run(read(blob));
  expect(clock.monotonicMs()).toBeLessThan(stores.deadlineMs / 2);
  expect(await clock.run(hanging)).toMatchObject({ kind: "unavailable" });
});

test("an object that ends within a blob is damaged", async () => {
  const { clock, downloads } = await linked(linkProfiles.region);
  await expect(clock.run(downloads.reader(signal)({ ...blob, position: 1 << 20 }))).rejects.toThrow(DamagedObjectError);
});
