import { expect, test } from "vitest";
import { outcomeOf, useBoth } from "./both.ts";
import { append, collect, payloadsOf, subscriber, until, untilCommitted, watchPartitions } from "./consuming.ts";

const { onOttla } = useBoth();

test.concurrent("a member whose callback hangs stays out of its group, cannot commit, and rejoins when the callback ends", () =>
  onOttla(async (scene) => {
    const topic = await scene.topic("t", { partitions: 2, records: 3 });
    const stuck = await subscriber(scene, topic, { rebalanceTimeout: 2_000 });
    const partitionsOfStuck = watchPartitions(stuck, topic);
    let release = () => {};
    const released = new Promise<void>((resolve) => (release = resolve));
    const seen = await collect(stuck, { eachMessage: () => released });
    try {
      await until(() => seen.length, 1);
      await collect(await subscriber(scene, topic));
      await Promise.all([append(scene, topic, ["new"], 0), append(scene, topic, ["new"], 1)]);
      await untilCommitted(scene, { "t-0": 4, "t-1": 4 });
      expect(await outcomeOf(() => stuck.commitOffsets([{ topic, partition: 0, offset: "1" }]))).toMatchObject({
        type: "UNKNOWN_MEMBER_ID",
      });
    } finally {
      release();
    }
    await until(() => partitionsOfStuck()?.length, 1);
    expect(await scene.committed()).toEqual({ "t-0": 4, "t-1": 4 });
  }));

test.concurrent("commits wait for a run that is not awaited, and share one request", () =>
  onOttla(async (scene) => {
    const topic = await scene.topic("t");
    const consumer = await subscriber(scene, topic);
    const requests = payloadsOf(consumer, "REQUEST");
    void collect(consumer, { autoCommit: false });
    await Promise.all(["7", "9", "8"].map((offset) => consumer.commitOffsets([{ topic, partition: 0, offset }])));
    expect([requests.filter(({ apiName }) => apiName === "OffsetCommit").length, await scene.committed()]).toEqual([1, { "t-0": 8 }]);
  }));

test.concurrent("a crash is reported although a listener of STOP disconnects", () =>
  onOttla(async (scene) => {
    const consumer = await subscriber(scene, await scene.topic("t", { records: 1 }));
    const crashes = payloadsOf(consumer, "CRASH");
    consumer.on(consumer.events.STOP, () => void consumer.disconnect());
    await collect(consumer, { eachMessage: () => Promise.reject(new TypeError("a mistake")) });
    await until(() => crashes.length, 1);
    expect(crashes).toMatchObject([{ restart: false, error: { message: "a mistake" } }]);
  }));

test.concurrent("a static member that is replaced while its callback hangs crashes, and does not fence its successor", () =>
  onOttla(async (scene) => {
    const topic = await scene.topic("t", { records: 1 });
    const config = { ottla: { instanceId: "pod-1" } };
    const stuck = await subscriber(scene, topic, { ...config, rebalanceTimeout: 500 });
    const successor = await subscriber(scene, topic, config);
    const crashes = [payloadsOf(stuck, "CRASH"), payloadsOf(successor, "CRASH")];
    let release = () => {};
    const released = new Promise<void>((resolve) => (release = resolve));
    const seen = await collect(stuck, { eachMessage: () => released });
    try {
      await until(() => seen.length, 1);
      // A third member starts a rebalance, in which the stuck one loses its partition and stops its heartbeats.
      const joining = collect(await subscriber(scene, topic));
      const commit = () => stuck.commitOffsets([{ topic, partition: 0, offset: "0" }]);
      await until(() => commit().catch(({ type }: { type: string }) => type), "UNKNOWN_MEMBER_ID");
      await Promise.all([joining, collect(successor)]);
    } finally {
      release();
    }
    await until(() => crashes.flat().length > 0);
    expect(crashes).toMatchObject([[{ restart: false }], []]);
    await untilCommitted(scene, { "t-0": 1 });
  }));
