import { join } from "node:path";
import { json, ProtocolError, string, topic } from "@ottla/client";
import { run, stream } from "@ottla/streams";
import { imitations, TestNode } from "@ottla/testbed";
import { describe, expect, onTestFinished, test, vi } from "vitest";

const letters = topic("letters", string());
const counted = topic("counted", json<number>());
const counts = stream(letters)
  .groupBy((letter) => letter)
  .count({ name: "counts" })
  .to(counted);

/** Gives the imitation of Kafka 3.6 the API versions of Redpanda 24. */
function imitateRedpanda(): { Metadata: number } {
  const maxVersions = {
    Produce: 7,
    Fetch: 11,
    ListOffsets: 4,
    Metadata: 8,
    OffsetCommit: 8,
    OffsetFetch: 8,
    FindCoordinator: 3,
    JoinGroup: 6,
    SyncGroup: 4,
    LeaveGroup: 4,
    DescribeGroups: 5,
    CreateTopics: 6,
    InitProducerId: 3,
    EndTxn: 3,
    TxnOffsetCommit: 3,
  };
  const imitation = { topicPolicy: null, settings: {}, release: { lastApiKey: 66, metadataVersion: 14, maxVersions } };
  const replaced = vi.spyOn(imitations, "kafka-3.6", "get").mockReturnValue(imitation);
  onTestFinished(() => replaced.mockRestore());
  return maxVersions;
}

test("a program continues with the API versions of Redpanda 24, which has no topic ids, and after an upgrade that brings them", async () => {
  const maxVersions = imitateRedpanda();
  await using node = await TestNode.start({}, "kafka-3.6");
  const { ottla, bootstrap, directory } = node;
  await ottla.admin().createTopics([letters, counted].map(({ name }) => ({ name, partitions: 1 })));
  const results = async (): Promise<string[]> => {
    await using consumer = ottla.consumer({ assign: [counted], until: "end" });
    const found: string[] = [];
    for await (const { key, value } of consumer) found.push(`${key}${value}`);
    return found;
  };
  const countAndLoseOffsets = async (letter: string): Promise<void> => {
    await ottla.producer().sendAll(letters, [{ value: "a" }, { value: letter }]);
    {
      await using _ = await run(counts, { bootstrap, id: "program", stateDirectory: join(directory, "state") });
      await expect.poll(results).toContain(`${letter}1`);
    }
    await ottla.admin().deleteGroups(["program"]);
  };

  await countAndLoseOffsets("b");
  await countAndLoseOffsets("c");
  maxVersions.Metadata = 12;
  await countAndLoseOffsets("d");
  expect(await results()).toEqual(["a1", "b1", "a2", "c1", "a3", "d1"]);
});

test("a program ends at its first write to a changelog that was created again", async () => {
  imitateRedpanda();
  await using node = await TestNode.start({}, "kafka-3.6");
  const { ottla, bootstrap, directory } = node;
  const name = "program-counts-changelog";
  await ottla.admin().createTopics([letters, counted].map(({ name }) => ({ name, partitions: 1 })));
  await using app = await run(counts, { bootstrap, id: "program", stateDirectory: join(directory, "state") });
  await ottla.producer().send(letters, { value: "a" });
  for await (const _ of ottla.consumer({ assign: [counted], offsetReset: "earliest" })) break;
  await ottla.admin().deleteTopics([name]);
  await ottla.admin().createTopic({ name, partitions: 1 });
  await ottla.producer().send(letters, { value: "a" });
  await expect(app.finished).rejects.toMatchObject({ name: "LostTopicError", topic: name });
  await expect(app.finished).rejects.toThrow(/created again, or truncated.*restart the program/);
});

test("a program does not start after its changelog was deleted while it was stopped", async () => {
  imitateRedpanda();
  await using node = await TestNode.start({}, "kafka-3.6");
  const { ottla, bootstrap, directory } = node;
  const name = "program-counts-changelog";
  await ottla.admin().createTopics([letters, counted].map(({ name }) => ({ name, partitions: 1 })));
  const start = () => run(counts, { bootstrap, id: "program", stateDirectory: join(directory, "state") });
  await (await start()).close();
  await ottla.admin().deleteTopics([name]);
  for (let attempt = 0; attempt < 2; attempt++) await expect(start()).rejects.toMatchObject({ name: "LostTopicError", topic: name });
});

test("a program does not report its changelog as deleted when the request that would confirm it times out", async () => {
  imitateRedpanda();
  await using node = await TestNode.start({}, "kafka-3.6");
  const { ottla, bootstrap, directory } = node;
  await ottla.admin().createTopics([letters, counted].map(({ name }) => ({ name, partitions: 1 })));
  const start = () => run(counts, { bootstrap, id: "program", stateDirectory: join(directory, "state") });
  await (await start()).close();
  const listed = (await ottla.admin().listTopics()).filter((name) => name !== "program-counts-changelog");
  const admin = Object.getPrototypeOf(ottla.admin());
  onTestFinished(() => void vi.restoreAllMocks());
  // The broker's list of topics is stale, and the controller is down.
  vi.spyOn(admin, "listTopics").mockResolvedValue(listed);
  vi.spyOn(admin, "createTopic").mockRejectedValue(new ProtocolError("REQUEST_TIMED_OUT", "the controller did not respond"));
  await expect(start()).rejects.toThrow("the controller did not respond");
});

test("the local state of a removed program is not used by a new one with the same id", async () => {
  imitateRedpanda();
  await using node = await TestNode.start({}, "kafka-3.6");
  const { ottla, bootstrap, directory } = node;
  const admin = ottla.admin();
  const start = (machine: string) => run(counts, { bootstrap, id: "program", stateDirectory: join(directory, machine) });
  const countAnew = async (machine: string, values: readonly string[]): Promise<void> => {
    await admin.createTopics([letters, counted].map(({ name }) => ({ name, partitions: 1 })));
    for (const value of values) await ottla.producer().send(letters, { value });
    await using _ = await start(machine);
    await ottla.consumer({ assign: [counted], offsetReset: "earliest", count: values.length }).run({ eachRecord() {} });
  };
  await countAnew("one", ["a"]);
  await admin.deleteGroups(["program"]);
  await admin.deleteTopics(await admin.listTopics());
  await countAnew("other", ["b", "c"]);
  await using app = await start("one");
  await expect.poll(() => app.store(counts).get("c")).toBe(1);
  expect([await app.store(counts).get("a"), await app.store(counts).get("b")]).toEqual([null, 1]);
});

describe("the saved offset of an input topic", () => {
  const copies = topic("copies", string());

  /** Runs a program on two records, and stops it. */
  async function afterFirstRun(timestamp = Date.now()) {
    imitateRedpanda();
    const node = await TestNode.start({}, "kafka-3.6");
    onTestFinished(() => node[Symbol.asyncDispose]());
    const { ottla, bootstrap, directory } = node;
    const admin = ottla.admin();
    const start = () =>
      run(stream(letters).to(copies), { bootstrap, id: "program", stateDirectory: join(directory, "state"), logger: false });
    const send = async (values: string, timestamp = Date.now()): Promise<void> => {
      await using producer = ottla.producer();
      await producer.sendAll(
        letters,
        values.split("").map((value) => ({ value, timestamp })),
      );
    };
    const readUntil = async (last: string): Promise<string> => {
      let copied = "";
      for await (const { value } of ottla.consumer({ assign: [copies], offsetReset: "earliest" }))
        if ((copied += String(value)).endsWith(last)) break;
      return copied;
    };
    const copyUntil = async (last: string): Promise<string | void> => {
      await using app = await start();
      return await Promise.race([app.finished, readUntil(last)]);
    };
    const recreate = async (): Promise<void> => {
      await admin.deleteTopics([letters.name]);
      await admin.createTopic({ name: letters.name, partitions: 1 });
    };
    await admin.createTopics([letters, copies].map(({ name }) => ({ name, partitions: 1 })));
    await send("ab", timestamp);
    await copyUntil("b");
    return { admin, send, copyUntil, recreate };
  }

  test("does not skip records of a topic that was created again", async () => {
    const { admin, send, copyUntil, recreate } = await afterFirstRun();
    await recreate();
    await send("cde");
    await expect(copyUntil("e")).rejects.toThrow('admin.resetGroupOffsets("program", ["letters"], "beginning")');
    await admin.resetGroupOffsets("program", ["letters"], "beginning");
    expect(await copyUntil("e")).toBe("abcde");
  });

  test("is ignored beyond the end of a topic that was created again", async () => {
    const { send, copyUntil, recreate } = await afterFirstRun();
    await recreate();
    await send("c");
    expect(await copyUntil("c")).toBe("abc");
  });

  test("counts if the records have timestamps in the future", async () => {
    const { admin, send, copyUntil } = await afterFirstRun(Date.now() + 1_800_000);
    await admin.deleteGroups(["program"]);
    await send("c");
    expect(await copyUntil("c")).toBe("abc");
  });

  test("counts if retention has left only later records", async () => {
    const { admin, send, copyUntil } = await afterFirstRun();
    await admin.deleteGroups(["program"]);
    await send("c");
    await admin.deleteRecords([{ topic: letters.name, partition: 0, before: 2 }]);
    expect(await copyUntil("c")).toBe("abc");
  });
});
