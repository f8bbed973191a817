import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { run } from "./program.ts";

const DAY_MS = 86_400_000;

describe.each(["bootstrap", "kafkaBootstrap"] as const)("changing settings at the %s address", { tags: "slow" }, (address) => {
  let node: TestNode;
  beforeAll(async () => void (node = await TestNode.start({})));
  afterAll(() => node[Symbol.asyncDispose]());

  /** @param ask the user at a terminal */
  async function ottla(line: string, ask?: () => Promise<string>): Promise<{ code: number; text: string }> {
    let text = "";
    const print = (part: string | Uint8Array): void => void (text += Buffer.from(part).toString());
    const terminal = { interactive: false, write: async (part: string | Uint8Array) => print(part), error: print, ...(ask && { ask }) };
    const env = { OTTLA_BOOTSTRAP: node[address].join() };
    return { code: await run(line.split(" "), { terminal, env, signal: new AbortController().signal }), text };
  }

  async function write(topic: string, agesInDays: readonly number[]): Promise<void> {
    await using producer = node.ottla.producer({ compression: "none" });
    for (const days of agesInDays) await producer.send(topic, { key: "k", value: "x".repeat(1000), timestamp: Date.now() - days * DAY_MS });
  }

  async function create(name: string, configs: Record<string, string> = {}, agesInDays = [3, 3, 3, 0]): Promise<void> {
    await node.ottla.admin().createTopic({ name, partitions: 1, configs });
    await write(name, agesInDays);
  }

  async function settingOf(topic: string, name: string): Promise<string | null | undefined> {
    return (await node.ottla.admin().describeConfigs([{ topic }], { names: [name] }))[0]?.configs[0]?.value;
  }

  test("settings, quotas and flags take units", async () => {
    expect(await ottla("topic create units -c retention.ms=7d -c segment.bytes=64MiB --timeout 20s")).toMatchObject({ code: 0 });
    expect([await settingOf("units", "retention.ms"), await settingOf("units", "segment.bytes")]).toEqual(["604800000", "67108864"]);
    expect((await ottla("config alter --topic units --set retention.bytes=10GB")).text).toMatch(/retention.bytes +10000000000 /);
    expect((await ottla("group config billing --set consumer.session.timeout.ms=50s")).text).toMatch(/timeout.ms +50000 /);
    expect((await ottla("quota set client:loader producer_byte_rate=1MB/s")).text).toContain("producer_byte_rate=1000000");
    expect(await ottla("topic alter units --set retention.ms=10GB")).toEqual({ code: 2, text: expect.stringContaining("12h or 7d") });
  });

  test.each([
    { topic: "ms", flags: "--set retention.ms=7", says: "deletes all 4 records" },
    { topic: "days", flags: "--set retention.ms=2d", says: "deletes up to 3 of the 4 records" },
    { topic: "bytes", flags: "--set retention.bytes=2200", says: "deletes about 2 of the 4 records" },
    { topic: "compact", flags: "--append cleanup.policy=compact", says: "may delete all 4 records" },
    { topic: "reset", configs: { "retention.ms": "-1" }, ages: [9, 0], flags: "--delete retention.ms", says: "deletes up to 1 of the 2" },
    {
      topic: "table",
      configs: { "cleanup.policy": "compact" },
      ages: [9, 0],
      flags: "--delete cleanup.policy",
      says: "deletes up to 1 of",
    },
  ])("without a terminal, $flags says that it $says, and needs --execute", async ({ topic, configs, ages, flags, says }) => {
    await create(topic, configs, ages);
    const settings = (): Promise<unknown> => node.ottla.admin().describeConfigs([{ topic }]);
    const before = await settings();
    expect(await ottla(`topic alter ${topic} ${flags}`)).toEqual({ code: 1, text: expect.stringMatching(`${says}[^]*add --execute`) });
    expect(await ottla(`topic alter ${topic} ${flags} --validate-only`)).toEqual({ code: 0, text: expect.stringContaining(says) });
    expect(await settings()).toEqual(before);
    expect(await ottla(`topic alter ${topic} ${flags} --execute`)).toEqual({ code: 0, text: expect.stringContaining(says) });
    expect(await settings()).not.toEqual(before);
  });

  test("a change that deletes nothing is made without a question", async () => {
    await create("kept");
    for (const flags of ["--set retention.ms=4d", "--set retention.bytes=1GB", "--set retention.ms=-1", "--delete retention.ms"])
      expect(await ottla(`topic alter kept ${flags}`)).toEqual({ code: 0, text: expect.not.stringContaining("This change") });
  });

  test("raising the default retention asks only if a share group may have older jobs", async () => {
    for (const topic of ["log", "jobs"]) await create(topic, {}, [12, 0]);
    const raise = (topic: string): ReturnType<typeof ottla> => ottla(`config alter --topic ${topic} --set retention.ms=10d`);
    expect(await raise("log")).toEqual({ code: 0, text: expect.not.stringContaining("This change") });
    await node.ottla.admin().resetShareGroup("workers", [{ topic: "jobs", partition: 0, offset: 0 }]);
    expect(await raise("jobs")).toEqual({ code: 1, text: expect.stringContaining("deletes up to 1 of") });
  });

  test("a yes counts only for the topic that was shown", async () => {
    await create("asked");
    const admin = node.ottla.admin();
    const alter = (answer: string, meanwhile?: () => Promise<unknown>): ReturnType<typeof ottla> =>
      ottla("config alter --topic asked --set retention.ms=2d", async () => (await meanwhile?.(), answer));
    expect(await alter("n")).toMatchObject({ code: 1 });
    const recreate = (): Promise<void> => admin.deleteTopics(["asked"]).then(() => create("asked", {}, [3, 0]));
    expect((await alter("y", recreate)).text).toContain("the topic or its settings have changed");
    expect(await settingOf("asked", "retention.ms")).toBe(String(7 * DAY_MS));
    expect(await alter("y")).toMatchObject({ code: 0 });
    expect(await settingOf("asked", "retention.ms")).toBe(String(2 * DAY_MS));
  });

  test("a lower default of the cluster names the topics that inherit it", async () => {
    await create("inherits");
    await create("overrides", { "retention.ms": "-1" });
    const { code, text } = await ottla("config alter --node default --set log.retention.ms=2d");
    expect([code, text.includes("topic overrides")]).toEqual([1, false]);
    expect(text).toContain("deletes up to 3 of the 4 records of topic inherits");
  });

  test("a topic that loses its own retention gets the default that was set for the cluster", async () => {
    await create("follows", { "retention.ms": "-1" });
    await ottla("config alter --node default --set log.retention.ms=2d --execute");
    expect((await ottla("topic alter follows --delete retention.ms")).text).toContain("deletes up to 3 of the 4 records");
  });
});
