import { describe, expect, test } from "vitest";
import { COMPACTED, COMPACTION_MS, Operated, records, TIERED } from "./operated.test.kit.ts";

const RETENTION_MS = 28_000;
/** What docs/operations/erase.md promises. */
const FORGOTTEN_MS = 2.5 * RETENTION_MS;
const SECRET = "PERSONAL";

const send = async (at: Operated, topic: string, value: string | null): Promise<void> => {
  await using producer = at.client().producer({ lingerMs: 0, compression: "none" });
  await at.run(producer.send(topic, { key: "ann", value }));
};
const keysWithSecret = (at: Operated): string[] =>
  at
    .bucket()
    .keys()
    .filter((key) => Buffer.from(at.bucket().get(key) ?? []).includes(SECRET));

describe.each([
  ["shared objects", 8 << 20],
  ["many small objects and pages", 1024],
])("with %s", { tags: "slow", timeout: 60_000 }, (_, objectBytes) => {
  const settings = {
    "remote.storage.object.bytes": objectBytes,
    "remote.backup.retention.ms": RETENTION_MS,
    "log.retention.check.interval.ms": 1000,
  };
  const dataKeys = (at: Operated): string[] =>
    at
      .bucket()
      .keys()
      .filter((key) => !key.startsWith("claims/"));

  /** The secret is uploaded together with records of its own topic and of a tiered topic, which stay. */
  const withSecret = async (configs: Record<string, string>): Promise<Operated> => {
    const at = await Operated.with({ archive: TIERED, people: configs }, settings);
    await at.send("archive", 2);
    await send(at, "people", SECRET);
    await at.send("people", 2);
    await at.pass(2000);
    expect(keysWithSecret(at)).not.toEqual([]);
    return at;
  };

  test.each<[string, Record<string, string>, (at: Operated) => Promise<unknown>]>([
    [
      "a value that compaction has removed",
      { ...COMPACTED, "max.compaction.lag.ms": "5000" },
      (at) => send(at, "people", null).then(() => at.pass(COMPACTION_MS)),
    ],
    [
      "a value that was removed while its topic was compacted for a short time",
      { ...COMPACTED, "max.compaction.lag.ms": "5000" },
      async (at) => {
        await send(at, "people", null);
        while ((await at.read("people")).some((record) => record.includes(SECRET))) await at.pass(1000);
        await at.run(at.admin().alterConfigs([{ resource: { topic: "people" }, set: { "cleanup.policy": "delete" } }]));
      },
    ],
    [
      "a record that has expired",
      {},
      async (at) => {
        await at.run(at.admin().alterConfigs([{ resource: { topic: "people" }, set: { "retention.ms": "1000" } }]));
        await at.pass(3000);
      },
    ],
    ["a record that was trimmed", {}, (at) => at.run(at.admin().deleteRecords([{ topic: "people", partition: 0, before: 61 }]))],
    ["a tiered record that was trimmed", TIERED, (at) => at.run(at.admin().deleteRecords([{ topic: "people", partition: 0, before: 61 }]))],
    ["a deleted topic", {}, (at) => at.run(at.admin().deleteTopics(["people"]))],
  ])("the store forgets %s, keeps the other records, and then comes to rest", async (_, configs, erase) => {
    await using at = await withSecret(configs);
    await erase(at);
    await at.pass(FORGOTTEN_MS);
    expect(keysWithSecret(at)).toEqual([]);
    expect(await at.newest()).toMatchObject({ problems: [] });

    await at.pass(FORGOTTEN_MS);
    const keys = dataKeys(at);
    await at.restart(settings);
    await at.pass(FORGOTTEN_MS);
    expect(dataKeys(at)).toEqual(keys);
    expect(await at.read("archive")).toEqual(records(62));
    expect(await at.status()).toMatchObject({ behind: false, problems: [] });
  });

  test("the store forgets a record that is trimmed long after its upload", async () => {
    await using at = await withSecret(TIERED);
    await at.pass(2 * FORGOTTEN_MS);
    const kept = (await at.read("people")).slice(61);
    await at.run(at.admin().deleteRecords([{ topic: "people", partition: 0, before: 61 }]));
    await at.pass(FORGOTTEN_MS);
    expect(keysWithSecret(at)).toEqual([]);
    await at.restart(settings);
    expect(await at.read("people")).toEqual(kept);
  });

  test("a damaged object that no check has noticed is repaired, and does not keep a deleted record", async () => {
    await using at = await withSecret({});
    await at.restart({ ...settings, "remote.backup.check.bytes": 0 });
    const { key } = (await at.objectsOf("people")).extents.find(({ until }) => until > 61)!;
    const bytes = Buffer.from(at.bucket().get(key)!);
    bytes.write("!", bytes.indexOf(SECRET) - 1);
    at.bucket().delete(key);
    at.bucket().put(key, bytes);
    await at.run(at.admin().deleteRecords([{ topic: "people", partition: 0, before: 61 }]));
    await at.pass(2 * FORGOTTEN_MS);
    expect([keysWithSecret(at), await at.status(), await at.newest()]).toMatchObject([[], { problems: [] }, { problems: [] }]);
  });

  test("a compacted log that changes all the time is uploaded again at most once in each retention time", async () => {
    await using at = await Operated.with({ people: { ...COMPACTED, "max.compaction.lag.ms": "2000" } }, settings);
    const producer = at.client().producer({ lingerMs: 0, compression: "none" });
    await at.run(producer.send("people", { key: "lasting", value: SECRET }));
    // The changes are small beside these records, so the size of the log is no reason to upload it again.
    for (let key = 0; key < 20; key++) await at.run(producer.send("people", { key: `${key}`, value: "x".repeat(objectBytes / 16) }));
    await at.pass(FORGOTTEN_MS);
    const copies = new Set(keysWithSecret(at));
    const before = copies.size;
    for (let passedMs = 0; passedMs < 4 * RETENTION_MS; passedMs += 4000) {
      await send(at, "people", `${passedMs}`);
      await at.pass(4000);
      for (const key of keysWithSecret(at)) copies.add(key);
    }
    expect(copies.size - before).toBeLessThanOrEqual(4);
  });
});

test(
  "an old object that the store refuses to read holds up no other partition, and causes no endless uploads",
  { tags: "slow" },
  async () => {
    await using at = await Operated.with(
      { archive: TIERED, people: {} },
      { "remote.storage.object.bytes": 8 << 20, "remote.backup.retention.ms": RETENTION_MS, "remote.backup.check.bytes": 0 },
    );
    await at.pass(FORGOTTEN_MS);
    await at.send("archive", 2);
    await at.pass(600);
    const { key: archived } = (await at.objectsOf("archive")).extents.at(-1)!;
    // The newest manifest must be in another object, because collections read it.
    await at.send("archive", 2);
    await at.pass(600);
    await send(at, "people", SECRET);
    await at.send("people", 2);
    await at.pass(600);
    let refusals = 0;
    at.stores.fault = ({ kind, key }) => (kind === "get" && key === archived && ++refusals > 0 ? "refuse" : null);
    await at.run(at.admin().deleteRecords([{ topic: "people", partition: 0, before: 61 }]));
    await at.pass(FORGOTTEN_MS);
    expect(keysWithSecret(at)).toEqual([]);
    expect(at.warnings).toContainEqual(expect.stringMatching(/^Deleted records may stay in .* of topic archive/));
    expect(at.warnings).not.toContainEqual(expect.stringContaining("The backup is behind"));

    await at.pass(FORGOTTEN_MS);
    const [putsBefore, refusalsBefore] = [at.stores.requests.put, refusals];
    await at.pass(RETENTION_MS);
    expect(at.stores.requests.put).toBe(putsBefore);
    // Seven collections run in this time, and each allows one more attempt.
    expect(refusals - refusalsBefore).toBeLessThanOrEqual(7);

    at.stores.fault = null;
    await at.pass(FORGOTTEN_MS);
    expect(at.bucket().keys()).not.toContain(archived);
    expect(await at.read("archive")).toEqual(records(64));
  },
);
