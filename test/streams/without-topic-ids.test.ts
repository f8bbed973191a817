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

test("a program continues with the API versions of Redpanda 24, which has no topic ids, and after an upgrade that brings them", async () => {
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
