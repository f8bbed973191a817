import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { memoryHost, silentLogger } from "@ottla/host";
import { uuidFromBytes } from "@ottla/protocol";
import { expect, test } from "vitest";
import { TopicDeletions, type TopicDeletionsOptions } from "./topic-deletions.ts";

async function deleteTopic(confirm: () => Promise<unknown>): Promise<TopicDeletions> {
  const { clock, random } = memoryHost({ seed: 1 });
  const directoryId = random.uuid();
  const image = { deletedTopics: new Map([[uuidFromBytes(random.uuid()), { homes: [{ nodeId: 1, directoryId }] }]]) };
  const broker = { image, partitions: { isCaughtUp: true, remove: async () => {} } } as unknown as Pick<
    TopicDeletionsOptions,
    "image" | "partitions"
  >;
  const deletions = new TopicDeletions({
    ...broker,
    clock,
    logger: silentLogger,
    nodeId: 1,
    directoryId: uuidFromBytes(directoryId),
    confirm,
  });
  deletions.removeDeletedTopics();
  await setImmediate();
  return deletions;
}

test("a broker does not keep the reply to each topic deletion in memory", { tags: "slow" }, async () => {
  const replies: WeakRef<object>[] = [];
  const deletions = await deleteTopic(async () => {
    const reply = {};
    replies.push(new WeakRef(reply));
    return reply;
  });
  setFlagsFromString("--expose-gc");
  runInNewContext("gc()");
  expect(replies.map((reply) => reply.deref())).toEqual([undefined]);
  await deletions.close();
});

test("a shutdown does not wait for the controllers' reply about a deleted topic", async () => {
  const deletions = await deleteTopic(() => new Promise(() => {}));
  await expect(deletions.close()).resolves.toBeUndefined();
});
