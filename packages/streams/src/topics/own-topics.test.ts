import { type NewTopic, type Ottla, ProtocolError } from "@ottla/client";
import { expect, test } from "vitest";
import { createOwnTopics, type OwnTopic } from "./own-topics.ts";

const wanted: OwnTopic = { name: "notes", partitions: 2, configs: { "cleanup.policy": "compact", "segment.bytes": "1024" } };

function kafkaThat(allows: (topic: NewTopic) => boolean, existing: readonly string[] = []) {
  const created: NewTopic[] = [];
  const createTopic = async (topic: NewTopic, { validateOnly = false }) => {
    if (!allows(topic)) throw new ProtocolError("POLICY_VIOLATION", "Not here");
    if (!validateOnly) created.push(topic);
    return await Promise.resolve({ name: topic.name, id: "new", partitions: topic.partitions });
  };
  const admin = {
    createTopic,
    createTopics: (topics: readonly NewTopic[]) => Promise.all(topics.map((topic) => createTopic(topic, {}))),
    listTopics: () => Promise.resolve(existing),
    describeTopics: ([name]: string[]) => Promise.resolve([{ name, id: "old", partitions: [{}, {}] }]),
  };
  return {
    created,
    ottla: { neverAutoCreate: () => {}, admin: () => admin, protocol: () => Promise.resolve("kafka") } as unknown as Ottla,
  };
}

test("a cluster that accepts only three replicas gets three, and all settings", async () => {
  const { ottla, created } = kafkaThat(({ replicationFactor }) => replicationFactor === 3);
  await createOwnTopics(ottla, [wanted]);
  expect(created).toEqual([{ ...wanted, replicationFactor: 3 }]);
});

test("where a program may create no topics, it says which one it needs, and uses it once it exists", async () => {
  await expect(createOwnTopics(kafkaThat(() => false).ottla, [wanted])).rejects.toThrow(
    'Not here. The program needs the topic "notes": create it with 2 partitions and, as far as the cluster allows, cleanup.policy=compact, segment.bytes=1024',
  );
  expect(await createOwnTopics(kafkaThat(() => false, ["notes"]).ottla, [wanted])).toEqual([{ name: "notes", id: "old", partitions: 2 }]);
});
