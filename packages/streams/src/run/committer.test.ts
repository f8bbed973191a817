import { type Consumer, json, type Ottla, type TopicPartitionOffset } from "@ottla/client";
import { type Clock, memoryHost } from "@ottla/host";
import { traitsOf } from "@ottla/client/internal";
import { expect, test } from "vitest";
import { stream, tumbling } from "../index.ts";
import { planOf } from "../program/plan.ts";
import { MemoryState } from "../state/memory-state.ts";
import { waitingBatch } from "../testing/waiting-batch.test.kit.ts";
import { Committer } from "./committer.ts";
import { atLeastOnce } from "./delivery.ts";
import { IdleTimeAdvancer } from "./idle-time.ts";
import { Input } from "../task/input.ts";
import { BacklogWait } from "./old-records.ts";
import { Outbox } from "../task/outbox.ts";
import { RunningTask } from "../task/running-task.ts";
import { testTask } from "../testing/task.test.kit.ts";

/**
 * A program that counts clicks per second and emits each count when its window closes, at least once. `sent` and `committed` show what it
 * sends and commits.
 */
function counting(clock: Clock, idleMs = Infinity) {
  const counts = stream("clicks", json<number>())
    .group()
    .window(tumbling("1s", { grace: 0, emit: "on-close" }))
    .count({ name: "counts" });
  const plan = planOf(counts.to("out"));
  const [stage] = plan.stages;
  const [outbox, state] = [new Outbox(), new MemoryState()];
  const [sent, committed]: [string[], TopicPartitionOffset[]] = [[], []];
  const topics = { hasLeader: true };
  const sendAll = async (topic: string): Promise<{ offset: number }[]> => {
    if (topic === "out" && !topics.hasLeader) throw new Error("no leader");
    sent.push(topic);
    return Promise.resolve([{ offset: sent.length }]);
  };
  const commitOffsets = (_: unknown, offsets: TopicPartitionOffset[]): Promise<void> => Promise.resolve(void committed.push(...offsets));
  const transaction = (run: (tx: object) => Promise<void>): Promise<void> => run({ sendAll, commitOffsets });
  const ottla = { producer: () => ({ sendAll, transaction }) } as unknown as Ottla;
  const consumer = { confirmMembership: () => Promise.resolve() } as unknown as Consumer<unknown>;
  const committer = new Committer({
    codecs: { runInTransaction: (step) => step(new AbortController().signal) },
    ...{
      clock,
      commitMs: 1,
      state,
      outbox,
      savedOffsets: null,
      idle: new IdleTimeAdvancer(clock, idleMs),
      time: { advance: () => {} },
      oldRecords: new BacklogWait(clock),
      skipOffsetGaps: () => Promise.resolve(),
      resumeReading: () => {},
    },
    delivery: atLeastOnce({ ottla, consumer, transactionalId: "counting-1", commitMs: 1, roundTripMs: 0 }),
    layout: {
      traits: traitsOf("grpc"),
      savesOffsets: false,
      state: null,
      inputs: new Map(),
      sentBack: { all: [] } as never,
      fullName: ({ topic }) => topic,
      ownTopicIds: new Map(),
      externalTopicIds: new Map(),
      changelogs: new Map(
        ["counts", "counts-times"].map((name) => [name, { name, id: "1", tombstoneRetentionMs: null, leaderEpochOf: () => 0 }]),
      ),
    },
  });
  const input = new Input({ topic: "clicks", partition: 0 }, 0, 0);
  const task = testTask({ stage: stage!, topicNames: plan.topicNames, clock, outbox }, state);
  const running = new RunningTask(task, [{ input, name: "clicks", isReadFirst: true, isInternal: false }]);
  return {
    sent,
    committed,
    topics,
    work: () => committer.commit([running], false),
    async take(offset: number, timestamp: number, keys: readonly string[] = ["a"]): Promise<void> {
      const record = { topic: "clicks", partition: 0, leaderEpoch: 0, timestamp, value: Buffer.from("1"), headers: [] };
      const records = keys.map((key, at) => ({ ...record, offset: offset + at, key: Buffer.from(key) }));
      input.add({ records: [waitingBatch(records)], highWatermark: offset + keys.length });
      await committer.commit([running], false);
    },
  };
}

test("with at-least-once, the changelog does not mark a window as emitted until its result has been written", async () => {
  const { clock } = memoryHost();
  const { sent, topics, take } = counting(clock);
  await clock.run(take(0, 1_000));
  expect(sent).toEqual(["counts", "counts-times"]);
  topics.hasLeader = false;
  await expect(clock.run(take(1, 2_000))).rejects.toThrow("no leader");
  expect(sent).toEqual(["counts", "counts-times"]);
});

test("a transaction ends early when its changes take too much memory", async () => {
  const { clock } = memoryHost();
  const { committed, take } = counting(clock);
  const keys = Array.from({ length: 2_500 }, (_, at) => `key-${at}`);
  await clock.run(take(0, 1_000, keys)); // how large the values are is not known yet
  expect(committed.at(-1)?.offset).toBeLessThan(keys.length);
  await clock.run(take(keys.length, 1_000, keys));
  expect(committed.at(-1)?.offset).toBe(2 * keys.length);
});

test("the result of a window that closes on a timer is committed with the offset, so that a process that lost the partition is fenced", async () => {
  const { clock } = memoryHost();
  const { sent, committed, take, work } = counting(clock, 10_000);
  await clock.run(take(0, 1_000));
  await clock.run(work());
  await clock.advance(10_900);
  await clock.run(work());
  expect(sent).not.toContain("out");
  expect(committed).toMatchObject([{ offset: 1 }]);
  await clock.advance(2_000);
  await clock.run(work());
  expect(sent).toContain("out");
  expect(committed).toMatchObject([{ offset: 1 }, { offset: 1 }]);
});
