// Programs that read in batches or until the end, over both protocols.
import { type GroupConsumerOptions, Ottla } from "@ottla/client";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, describe, expect, test } from "vitest";

let node: TestNode;
let topics = 0;

beforeAll(async () => {
  node = await TestNode.start();
});
afterAll(() => node[Symbol.asyncDispose]());

async function offsetsOf(consumer: AsyncIterable<{ offset: number }>): Promise<number[]> {
  const offsets: number[] = [];
  for await (const { offset } of consumer) offsets.push(offset);
  return offsets;
}

describe.each(["grpc", "kafka"])("over %s", { tags: "slow" }, (protocol) => {
  async function setUp() {
    const ottla = new Ottla({ bootstrap: protocol === "grpc" ? node.bootstrap : node.kafkaBootstrap });
    const { name } = await ottla.admin().createTopic({ name: `jobs-${++topics}`, partitions: 1 });
    const send = async (count: number): Promise<void> => {
      await using producer = ottla.producer();
      await producer.sendAll(
        name,
        Array.from({ length: count }, () => ({ value: "order" })),
      );
    };
    return {
      ottla,
      name,
      send,
      partition: { topic: name, partition: 0 },
      job: (options: Partial<GroupConsumerOptions> = {}) => ottla.consumer({ group: name, topics: [name], until: "end", ...options }),
      members: async () => (await ottla.admin().listGroups()).find(({ group }) => group === name)?.members,
      committed: async () => (await ottla.admin().fetchGroupOffsets(name))[0]?.offset,
      [Symbol.asyncDispose]: () => ottla.close(),
    };
  }

  test("runExactlyOnce gets full batches, and the incomplete batch when the consumer closes", async () => {
    await using world = await setUp();
    await world.send(2_500);
    const consumer = world.ottla.consumer({ group: world.name, topics: [world.name] });
    const sizes: number[] = [];
    const batch = { records: 1_200, waitMs: 3_600_000 };
    const running = consumer.runExactlyOnce({ batch, eachBatch: ({ records }) => sizes.push(records.length) });
    await expect.poll(world.committed).toBe(2_400);
    await consumer.close();
    await running;
    expect([sizes, await world.committed()]).toEqual([[1_200, 1_200, 100], 2_500]);
  });

  test("a member that has reached the end or its count leaves the group, so the next job gets the new records", async () => {
    await using world = await setUp();
    await world.send(2);
    await world.job().run({ eachRecord: () => {} });
    expect(await world.members()).toBe(0);
    await world.send(3);
    expect(await offsetsOf(world.job({ count: 1 }))).toEqual([2]);
    await world.job().runExactlyOnce({ eachRecord: () => {} });
    expect([await world.members(), await world.committed()]).toEqual([0, 5]);
  });

  test("a finished member reports its position and lag without joining, and reads to the same end after a seek", async () => {
    await using world = await setUp();
    await world.send(3);
    const consumer = world.job();
    await offsetsOf(consumer);
    await world.send(2);
    await consumer.commit();
    expect(await consumer.assignment()).toEqual([world.partition]);
    expect(await consumer.committed()).toEqual([{ ...world.partition, offset: 3 }]);
    expect([await consumer.position(world.partition), (await consumer.lag()).total, await offsetsOf(consumer)]).toEqual([3, 2, []]);
    expect(await world.members()).toBe(0);
    await consumer.seek(world.partition, 1);
    expect([await offsetsOf(consumer), await world.members()]).toEqual([[1, 2], 0]);
    await consumer.close();
    await expect(offsetsOf(consumer)).rejects.toThrow("closed");
  });

  test("with autoCommit: false, a finished member leaves once it has committed, and can commit again", async () => {
    await using world = await setUp();
    await world.send(3);
    const consumer = world.job({
      autoCommit: false,
      onRevoked: (_, own) => own.commit([{ ...world.partition, offset: 3, metadata: "m" }]),
    });
    await offsetsOf(consumer);
    expect(await world.members()).toBe(1);
    await consumer.commit();
    expect(await world.members()).toBe(0);
    expect(await world.ottla.admin().fetchGroupOffsets(world.name)).toMatchObject([{ offset: 3, metadata: "m" }]);
    await world.send(2);
    const next = world.job({ autoCommit: false });
    await offsetsOf(next);
    await next.commit();
    await next.commit([{ ...world.partition, offset: 4 }]);
    expect(await world.committed()).toBe(4);
  });

  test("a finished consumer with assign can commit, also in a transaction, and read again", async () => {
    await using world = await setUp();
    await world.send(3);
    const options = { group: world.name, until: "end", offsetReset: "earliest", autoCommit: false } as const;
    const consumer = world.ottla.consumer({ assign: [world.name], ...options });
    await offsetsOf(consumer);
    await consumer.commit([{ ...world.partition, offset: 1 }]);
    expect(await world.committed()).toBe(1);
    await world.ottla.producer({ transactionalId: world.name }).transaction((tx) => tx.commitOffsets(consumer));
    await expect.poll(world.committed).toBe(3);
    await world.send(1);
    await consumer.seekAll("beginning");
    expect(await offsetsOf(consumer)).toEqual([0, 1, 2]);
  });

  test("closing the client commits for a finished consumer that has been used again", async () => {
    await using world = await setUp();
    await using observer = new Ottla({ bootstrap: node.bootstrap });
    await world.send(3);
    const consumer = world.job();
    await offsetsOf(consumer);
    await consumer.seek(world.partition, 1);
    await world.ottla.close();
    expect(await observer.admin().fetchGroupOffsets(world.name)).toMatchObject([{ offset: 1 }]);
  });
});
