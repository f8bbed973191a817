import { join } from "node:path";
import { json, string, topic } from "@ottla/client";
import { run, stream } from "@ottla/streams";
import { imitations, TestNode } from "@ottla/testbed";
import { expect, onTestFinished, test, vi } from "vitest";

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
  for await (const _ of ottla.consumer({ assign: [counted] })) break;
  await ottla.admin().deleteTopics([name]);
  await ottla.admin().createTopic({ name, partitions: 1 });
  await ottla.producer().send(letters, { value: "a" });
  await expect(app.finished).rejects.toMatchObject({ name: "LostTopicError", topic: name });
});
