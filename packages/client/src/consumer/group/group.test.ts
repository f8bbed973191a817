import { delay, silentLogger } from "@ottla/runtime";
import { describe, expect, test } from "vitest";
import { GroupError, OptionError } from "../../errors.ts";
import { failure } from "../../testing/failure.test.kit.ts";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import { json } from "../../topic/codec.ts";
import { topic } from "../../topic/topic.ts";
import { fill, numbers, read } from "../consumer.test.kit.ts";
import { committed, member } from "./group.test.kit.ts";
import { rangeAssignor } from "./classic/eager-assignors.ts";

const values = (partition: number, count: number, from = 0): string[] => numbers(count, from).map((value) => `${partition}:${value}`);

describe("the members of a group", () => {
  test("share the partitions, and when one member closes, the others continue where it stopped", { tags: "slow" }, async () => {
    await using cluster = await FakeCluster.start({ brokers: 2 });
    cluster.addTopic("t", 4);
    const one = member(cluster);
    const other = member(cluster);
    await cluster.clock.advance(1_000);
    for (let partition = 0; partition < 4; partition++) await fill(cluster, "t", numbers(20), { partition });
    await cluster.clock.advance(1_000);
    expect([one.processed.length, other.processed.length]).toEqual([40, 40]);
    await cluster.run(one.consumer.close());
    for (let partition = 0; partition < 4; partition++) await fill(cluster, "t", numbers(10, 20), { partition });
    await cluster.clock.advance(1_000);
    const all = [...one.processed, ...other.processed];
    expect(all.toSorted()).toEqual([0, 1, 2, 3].flatMap((partition) => values(partition, 30)).toSorted());
    expect(one.events.at(-1)).toMatch(/^- t-\d t-\d$/);
    expect((await cluster.run(other.consumer.assignment())).length).toBe(4);
  });

  test("learn of a new member immediately, and stop reading only the partitions that move", { tags: "slow" }, async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 3);
    const one = member(cluster);
    await cluster.clock.advance(2_000);
    const joinedMs = cluster.clock.monotonicMs();
    const other = member(cluster);
    await cluster.clock.runUntil(() => other.events.length > 0);
    expect(cluster.clock.monotonicMs() - joinedMs).toBeLessThan(500);
    expect(one.events).toEqual(["+ t-0 t-1 t-2", "- t-2"]);
    expect(other.events).toEqual(["+ t-2"]);
  });

  test("of a stream application ask for the tasks assignor", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", ["value"]);
    const asked: string[] = [];
    cluster.membership.onHeartbeat = ({ subscription }) => void (subscription !== undefined && asked.push(subscription.assignor));
    const tasks = () => ({ stages: [{ topics: ["t"], prepared: [] }], keepsCopies: false });
    const streamMember = { tasks, classicAssignor: rangeAssignor, idSuffix: () => "" };
    const consumer = cluster.client().consumer({ group: "g", topics: ["t"], assignor: "range", streamMember });
    expect(await read(cluster, consumer, 1)).toEqual(["value"]);
    await cluster.run(consumer.close());
    expect(asked).toEqual(["tasks"]);
  });

  test("get all records of a new group, also those that were written before it", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", ["before"]);
    const consumer = cluster.client().consumer({ group: "g", topics: ["t"] });
    expect(await read(cluster, consumer, 1)).toEqual(["before"]);
  });

  test("with offsetReset latest miss nothing that is written while none of them runs", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", ["old"]);
    const first = cluster.client().consumer({ group: "g", topics: ["t"], offsetReset: "latest", autoCommitIntervalMs: 60_000 });
    await cluster.run(first.assignment());
    expect(committed(cluster)).toEqual([1]);
    await cluster.run(first.close());
    await fill(cluster, "t", ["new"]);
    expect(await read(cluster, cluster.client().consumer({ group: "g", topics: ["t"], offsetReset: "latest" }), 1)).toEqual(["new"]);
  });

  test(
    "with offsetReset latest read topics from their beginning that were created while none of them ran, and no old ones",
    { tags: "slow" },
    async () => {
      await using cluster = await FakeCluster.start();
      for (const name of ["a-first", "b-old"]) {
        cluster.addTopic(name);
        await fill(cluster, name, ["old"]);
      }
      await cluster.clock.advance(1_000);
      const first = cluster.client().consumer({ group: "g", topics: /^a-/, offsetReset: "latest" });
      await cluster.run(first.assignment());
      await cluster.run(first.close());
      await cluster.clock.advance(1_000);
      cluster.addTopic("a-new");
      await fill(cluster, "a-new", ["new"]);
      const next = member(cluster, { topics: /^[ab]-/, offsetReset: "latest" });
      await cluster.clock.advance(5_000);
      expect(next.processed).toEqual(["0:new"]);
    },
  );

  test("with offsetReset latest read partitions and topics that come later from their beginning", { tags: "slow" }, async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", ["old"]);
    const reader = member(cluster, { topics: ["t", "later"], offsetReset: "latest" });
    await cluster.clock.advance(1_000);
    await cluster.run(cluster.client().admin().createPartitions("t", 2));
    cluster.addTopic("later");
    await fill(cluster, "t", ["a"], { partition: 1 });
    await fill(cluster, "later", ["b"]);
    cluster.membership.rebalance("g");
    await cluster.clock.advance(5_000);
    expect(reader.processed.toSorted()).toEqual(["0:b", "1:a"]);
  });

  test("finish the record that they are processing before another gets its partition", { tags: "slow" }, async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 2);
    for (let partition = 0; partition < 2; partition++) await fill(cluster, "t", numbers(10), { partition });
    const slow = member(cluster, { workMs: 7_000 });
    await cluster.clock.advance(10_000);
    const fast = member(cluster);
    await cluster.clock.advance(90_000);
    expect([...slow.processed, ...fast.processed].toSorted()).toEqual([...values(0, 10), ...values(1, 10)]);
    expect(new Set([...slow.processed, ...fast.processed]).size).toBe(slow.processed.length + fast.processed.length);
    expect(fast.processed.length).toBeGreaterThanOrEqual(8);
    expect(slow.events.filter((event) => event.startsWith("lost"))).toEqual([]);
  });

  test("that take longer than rebalanceTimeoutMs lose their partitions, cannot commit, and join again", { tags: "slow" }, async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 2);
    for (let partition = 0; partition < 2; partition++) await fill(cluster, "t", numbers(3), { partition });
    const errors: string[] = [];
    const client = cluster.client({ logger: { ...silentLogger, error: (_, message) => void errors.push(message) } });
    const events: string[] = [];
    const stuck = client.consumer({
      group: "g",
      topics: ["t"],
      rebalanceTimeoutMs: 10_000,
      onLost: (lost) => void events.push(`lost ${lost.length}`),
    });
    const running = stuck.run({ concurrency: 2, eachRecord: () => delay(cluster.clock, 60_000) });
    await cluster.clock.advance(1_000);
    const other = member(cluster);
    await cluster.clock.advance(30_000);
    expect(events).toEqual(["lost 2"]);
    expect(errors).toContainEqual(expect.stringMatching(/^group "g" took 2 partitions from this consumer, which will rejoin: /));
    await cluster.clock.advance(10_000);
    expect(stuck.stalls().map(({ cause }) => cause)).toEqual(["processing", "processing"]);
    await cluster.run(stuck.close());
    await cluster.run(running);
    await cluster.clock.advance(5_000);
    expect(other.processed.toSorted()).toEqual([...values(0, 3), ...values(1, 3)]);
    expect(committed(cluster)).toEqual([3, 3]);
  });

  test("whose heartbeats did not arrive within the session timeout learn that they lost their partitions", { tags: "slow" }, async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 2);
    const frozen = member(cluster);
    await cluster.clock.advance(1_000);
    cluster.membership.onHeartbeat = ({ memberId }) =>
      memberId === cluster.membership.memberIds("g")[0] ? "COORDINATOR_NOT_AVAILABLE" : undefined;
    await cluster.clock.advance(20_000);
    const other = member(cluster);
    await cluster.clock.advance(60_000);
    cluster.membership.onHeartbeat = () => undefined;
    await cluster.clock.advance(5_000);
    expect(frozen.events).toEqual(["+ t-0 t-1", "lost t-0 t-1", expect.stringMatching(/^\+ t-\d$/)]);
    expect((await cluster.run(other.consumer.assignment())).length).toBe(1);
  });

  test("whose machine was suspended check that they are still members before they continue", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    const { consumer } = member(cluster);
    await cluster.clock.advance(1_000);
    cluster.clock.timeline.wallOffsetMs += 60_000;
    await cluster.run(consumer.confirmMembership());
    cluster.clock.timeline.wallOffsetMs += 60_000;
    cluster.membership.expel("g", cluster.membership.memberIds("g")[0] ?? "");
    expect((await failure(cluster, consumer.confirmMembership())).message).toMatch(/not a member at present/);
  });

  test("go on without a rebalance when a broker dies", { tags: "slow" }, async () => {
    await using cluster = await FakeCluster.start({ brokers: 2 });
    cluster.addTopic("t", 4);
    const members = [member(cluster), member(cluster)];
    await cluster.clock.advance(2_000);
    const before = members.map(({ events }) => [...events]);
    cluster.kill(1, 200, 2);
    await cluster.clock.advance(1_000);
    for (let partition = 0; partition < 4; partition++) {
      const producer = cluster.client({ bootstrap: "broker2:9093" }).producer();
      await cluster.run(producer.sendAll("t", [{ value: "x", partition }]));
    }
    await cluster.clock.advance(3_000);
    expect(members.flatMap(({ processed }) => processed).toSorted()).toEqual(["0:x", "1:x", "2:x", "3:x"]);
    expect(members.map(({ events }) => events)).toEqual(before);
  });

  test("leave their partitions to others soon after they were killed, unless they have an instance id", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    const asked = new Set<string>();
    cluster.membership.onHeartbeat = ({ instanceId = "none", disconnectTimeoutMs }) =>
      void asked.add(`${instanceId}: ${disconnectTimeoutMs}`);
    for (const options of [{}, { instanceId: "kept" }, { instanceId: "hasty", disconnectTimeoutMs: 1_000 }]) member(cluster, options);
    await cluster.clock.advance(1_000);
    expect([...asked].toSorted()).toEqual(["hasty: 1000", "kept: 0", "none: 5000"]);
  });

  test("keep their partitions over a restart when they have an instance id", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 2);
    const other = member(cluster);
    const first = member(cluster, { instanceId: "a" });
    await cluster.clock.advance(1_000);
    const events = [...other.events];
    await cluster.run(first.consumer.close());
    await cluster.clock.advance(5_000);
    const second = member(cluster, { instanceId: "a" });
    await cluster.clock.advance(1_000);
    expect(second.events).toEqual(first.events.slice(0, 1));
    expect(other.events).toEqual(events);
  });

  test("wait until the session of a killed process with their instanceId expires, and log why", { tags: "slow" }, async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    member(cluster, { instanceId: "a" });
    await cluster.clock.advance(1_000);
    const [killed] = cluster.membership.memberIds("g");
    cluster.membership.onHeartbeat = ({ memberId }) => (memberId === killed ? "COORDINATOR_NOT_AVAILABLE" : undefined);
    const errors: string[] = [];
    const client = cluster.client({ logger: { ...silentLogger, error: (_, message) => void errors.push(message) } });
    const consumer = client.consumer({ group: "g", topics: ["t"], instanceId: "a" });
    expect(await cluster.run(consumer.assignment())).toEqual([{ topic: "t", partition: 0 }]);
    expect(errors).toEqual([
      'the consumer waits to join group "g", because another process has instanceId "a": if that process was killed, the wait ends when its session expires; otherwise give each process its own instanceId',
    ]);
  });

  test("are rejected after a minute if a running process has their instanceId", { tags: "slow" }, async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    member(cluster, { instanceId: "a" });
    await cluster.clock.advance(1_000);
    const consumer = cluster.client({ logger: silentLogger }).consumer({ group: "g", topics: ["t"], instanceId: "a" });
    expect(await failure(cluster, consumer.assignment())).toMatchObject({ error: "UNRELEASED_INSTANCE_ID", group: "g" });
  });

  test("log missing topics immediately and then every minute, and read them once they are created", { tags: "slow" }, async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    const errors: string[] = [];
    const client = cluster.client({ logger: { ...silentLogger, error: (_, message) => void errors.push(message) } });
    const consumer = client.consumer({ group: "g", topics: ["t", "oders"] });
    const seen: string[] = [];
    void consumer.run({ eachRecord: ({ topic }) => void seen.push(topic) });
    const missing = 'the consumer waits for topic "oders", which does not exist: check the name, or create it';
    await cluster.clock.advance(1_000);
    expect(errors).toEqual([missing]);
    await cluster.clock.advance(60_000);
    expect(errors).toEqual([missing, missing]);
    cluster.addTopic("oders");
    cluster.membership.rebalance("g");
    await fill(cluster, "oders", ["x"]);
    await cluster.clock.advance(120_000);
    expect([seen, errors.length]).toEqual([["oders"], 2]);
    void client.consumer({ group: "other", topics: /^x-/ }).run({ eachRecord: () => {} });
    await cluster.clock.advance(1_000);
    expect(errors.at(-1)).toBe("the consumer waits for topics whose names match /^x-/: there are none");
  });
});

describe("a member of a group", () => {
  test("may seek in onAssigned, and commit in onRevoked before another gets the partitions", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(10));
    const seen: string[] = [];
    const consumer = cluster.client().consumer({
      group: "g",
      topics: ["t"],
      autoCommit: false,
      onAssigned: ([first], consumer) => first && consumer.seek(first, 7),
      onRevoked: (_, consumer) => consumer.commit(),
    });
    const running = consumer.run({ eachRecord: ({ value }) => void seen.push(String(value)) });
    await cluster.clock.advance(1_000);
    expect([seen, committed(cluster)]).toEqual([["7", "8", "9"], []]);
    await cluster.run(Promise.all([consumer.close(), running]));
    expect(committed(cluster)).toEqual([10]);
  });

  test("keeps a seek in onAssigned although the start of the partition is found only afterwards", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(10));
    const { consumer, processed } = member(cluster, {
      autoCommit: false,
      onAssigned: ([first], consumer) => first && consumer.seek(first, 7),
    });
    consumer.startUncommittedAt(() => new Promise((resolve) => cluster.clock.after(5_000, () => resolve([]))));
    await cluster.clock.advance(10_000);
    expect(processed).toEqual(["0:7", "0:8", "0:9"]);
  });

  test("commits with the current epoch if a rebalance has raised the epoch meanwhile", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(4));
    const consumer = cluster.client().consumer({ group: "g", topics: ["t"], autoCommit: false });
    await read(cluster, consumer, 4);
    cluster.membership.rebalance("g");
    await cluster.run(consumer.commit());
    expect(committed(cluster)).toEqual([4]);
  });

  test("that lost its partitions cannot commit the record in progress", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(4));
    const errors: string[] = [];
    const client = cluster.client({ logger: { ...silentLogger, error: (_, message) => void errors.push(message) } });
    const consumer = client.consumer({ group: "g", topics: ["t"], autoCommit: false });
    const iterator = consumer[Symbol.asyncIterator]();
    await cluster.run(iterator.next());
    cluster.membership.expel("g", cluster.membership.memberIds("g")[0] ?? "");
    await cluster.clock.advance(10_000);
    expect(await failure(cluster, consumer.commit())).toMatchObject({ error: "UNKNOWN_MEMBER_ID", group: "g" });
    expect(committed(cluster)).toEqual([]);
    expect(errors).toEqual([expect.stringMatching(/^group "g" took 1 partition from this consumer, which will rejoin: /)]);
    expect(await cluster.run(iterator.next())).toMatchObject({ value: { offset: 0 } });
  });

  test("that no loop reads from releases its partitions, and rejoins when reading resumes", { tags: "slow" }, async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(6));
    const errors: string[] = [];
    const client = cluster.client({ logger: { ...silentLogger, error: (_, message) => void errors.push(message) } });
    const unread = client.consumer({ group: "g", topics: ["t"], rebalanceTimeoutMs: 60_000 });
    expect(await read(cluster, unread, 2)).toEqual(["0", "1"]);
    const other = member(cluster);
    await cluster.clock.advance(30_000);
    expect(other.processed).toEqual([]);
    await cluster.clock.advance(60_000);
    expect(other.processed).toEqual(["0:1", "0:2", "0:3", "0:4", "0:5"]);
    expect(errors).toEqual([
      'no loop or run has read from this consumer for 60000 ms (rebalanceTimeoutMs): it leaves group "g" until reading resumes',
    ]);
    await cluster.run(other.consumer.close());
    await fill(cluster, "t", ["6"]);
    expect(await read(cluster, unread, 1)).toEqual(["6"]);
  });

  test("that is rejected while it runs loses its partitions, and later resumes at the group's committed offset", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(3));
    const lost: number[] = [];
    const client = cluster.client({ logger: silentLogger });
    const refused = client.consumer({ group: "g", topics: ["t"], onLost: (partitions) => void lost.push(partitions.length) });
    expect(await read(cluster, refused, 3)).toEqual(numbers(3));
    const [id] = cluster.membership.memberIds("g");
    cluster.membership.onHeartbeat = ({ memberId }) => (memberId === id ? "GROUP_AUTHORIZATION_FAILED" : undefined);
    expect(await failure(cluster, refused.run({ eachRecord: () => {} }))).toBeInstanceOf(GroupError);
    expect(lost).toEqual([1]);
    const other = member(cluster);
    await fill(cluster, "t", numbers(4, 3));
    await cluster.clock.advance(60_000);
    expect(other.processed.slice(-4)).toEqual(values(0, 4, 3));
    await cluster.run(other.consumer.close());
    cluster.membership.onHeartbeat = () => undefined;
    await fill(cluster, "t", ["7"]);
    expect(await read(cluster, refused, 1)).toEqual(["7"]);
  });

  test("continues with its other topics when one is deleted, and reads that topic once it is recreated", async () => {
    await using cluster = await FakeCluster.start();
    for (const name of ["t", "other"]) cluster.addTopic(name);
    const errors: string[] = [];
    const client = cluster.client({ logger: { ...silentLogger, error: (_, message) => void errors.push(message) } });
    const seen: string[] = [];
    const consumer = client.consumer({ group: "g", topics: ["t", "other"], autoCommitIntervalMs: 60_000 });
    const running = consumer.run({ eachRecord: ({ topic, value }) => void seen.push(`${topic}:${String(value)}`) });
    await fill(cluster, "t", ["old"]);
    await cluster.clock.advance(1_000);
    cluster.topics.delete("t");
    cluster.membership.rebalance("g");
    await cluster.clock.advance(5_000);
    cluster.addTopic("t");
    cluster.membership.rebalance("g");
    await fill(cluster, "t", ["new"]);
    await fill(cluster, "other", ["x"]);
    await cluster.clock.advance(5_000);
    expect(seen.toSorted()).toEqual(["other:x", "t:new", "t:old"]);
    await cluster.run(Promise.all([consumer.close(), running]));
    expect(errors).toEqual([]);
  });

  test("whose callback never returns logs an error with the partition and offset", { tags: "slow" }, async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(3));
    const errors: string[] = [];
    const client = cluster.client({ logger: { ...silentLogger, error: (_, message) => void errors.push(message) } });
    const consumer = client.consumer({ group: "g", topics: ["t"], rebalanceTimeoutMs: 20_000 });
    void consumer.run({ eachRecord: ({ offset }) => (offset === 1 ? new Promise<void>(() => {}) : undefined) });
    await cluster.clock.advance(120_000);
    expect(errors).toEqual([
      "the consumer has made no progress in t-0 for 30 s: the record at offset 1 is still being processed or retried",
    ]);
  });

  test("reads to the end of its partitions with until: end", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 2);
    for (let partition = 0; partition < 2; partition++) await fill(cluster, "t", numbers(10, partition * 10), { partition });
    const consumer = cluster.client().consumer({ group: "g", topics: ["t"], until: "end" });
    expect((await read(cluster, consumer)).map(Number).toSorted((one, other) => one - other)).toEqual(numbers(20).map(Number));
  });

  test("reads typed topics, and all topics that a regular expression finds", async () => {
    await using cluster = await FakeCluster.start();
    for (const name of ["eu-orders", "us-orders", "payments"]) {
      cluster.addTopic(name);
      await fill(cluster, name, ['{"id":1}']);
    }
    const typed = cluster.client().consumer({ group: "typed", topics: [topic("payments", json<{ id: number }>())], count: 1 });
    const ids: (number | undefined)[] = [];
    await cluster.run(typed.run({ eachRecord: ({ value }) => void ids.push(value?.id) }));
    expect(ids).toEqual([1]);
    const matching = cluster.client().consumer({ group: "matching", topics: /orders$/, count: 2 });
    const names: string[] = [];
    await cluster.run(matching.run({ eachRecord: ({ topic, value }) => void names.push(`${topic} ${value?.toString()}`) }));
    expect(names.toSorted()).toEqual(['eu-orders {"id":1}', 'us-orders {"id":1}']);
  });

  test("knows how many records it has not processed yet", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 2);
    await fill(cluster, "t", numbers(10), { partition: 0 });
    await fill(cluster, "t", numbers(5), { partition: 1 });
    const consumer = cluster.client().consumer({ group: "g", topics: ["t"] });
    expect((await cluster.run(consumer.lag())).total).toBe(15);
    const iterator = consumer.batches()[Symbol.asyncIterator]();
    await cluster.run(iterator.next());
    const next = iterator.next();
    await cluster.run(next);
    const { total, partitions } = await cluster.run(consumer.lag());
    expect(partitions.map(({ lag }) => lag).reduce((sum, lag) => sum + lag, 0)).toBe(total);
    expect(total).toBeLessThan(15);
  });

  test("stays paused when its partitions change, until it is resumed", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 2);
    const other = member(cluster);
    const paused = member(cluster);
    await cluster.clock.advance(1_000);
    paused.consumer.pause();
    await cluster.run(other.consumer.close());
    for (let partition = 0; partition < 2; partition++) await fill(cluster, "t", ["x"], { partition });
    await cluster.clock.advance(5_000);
    expect(paused.processed).toEqual([]);
    paused.consumer.resume();
    await cluster.clock.advance(1_000);
    expect(paused.processed.toSorted()).toEqual(["0:x", "1:x"]);
  });

  test("can pause a partition that has just gone to another member, but none that it never had", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 2);
    const one = member(cluster);
    await cluster.clock.advance(1_000);
    const other = member(cluster);
    await cluster.clock.advance(1_000);
    const away = await cluster.run(other.consumer.assignment());
    expect(away).toHaveLength(1);
    expect(() => one.consumer.pause(away)).not.toThrow();
    expect(() => one.consumer.pause([{ topic: "t", partition: 2 }])).toThrow("t-2 is not assigned");
  });

  test("keeps a partition paused that went to another member and came back, until it is resumed", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 2);
    const one = member(cluster);
    await cluster.clock.advance(1_000);
    one.consumer.pause([0, 1].map((partition) => ({ topic: "t", partition })));
    const other = member(cluster);
    await cluster.clock.advance(1_000);
    const [away] = await cluster.run(other.consumer.assignment());
    await cluster.run(other.consumer.close());
    for (let partition = 0; partition < 2; partition++) await fill(cluster, "t", ["x"], { partition });
    await cluster.clock.advance(5_000);
    expect(one.processed).toEqual([]);
    one.consumer.resume(away === undefined ? [] : [away]);
    await cluster.clock.advance(1_000);
    expect(one.processed).toEqual([`${away?.partition}:x`]);
    const third = member(cluster);
    await cluster.clock.advance(1_000);
    one.consumer.resume([0, 1].map((partition) => ({ topic: "t", partition })));
    await cluster.run(third.consumer.close());
  });

  test.each([
    ["UNSUPPORTED_VERSION", 'Cannot join group "g": as scripted'],
    ["GROUP_MAX_SIZE_REACHED", 'Cannot join group "g": as scripted'],
  ] as const)("whose join is rejected with %s fails with the reason, and can join later", async (error, message) => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", ["x"]);
    cluster.membership.onHeartbeat = () => error;
    const consumer = cluster.client().consumer({ group: "g", topics: ["t"] });
    const refused = await failure(cluster, consumer.run({ eachRecord: () => {} }));
    expect(refused).toBeInstanceOf(GroupError);
    expect(refused.message).toBe(message);
    cluster.membership.onHeartbeat = () => undefined;
    expect(await read(cluster, consumer, 1)).toEqual(["x"]);
  });

  test("that cannot reach any broker fails within its timeout", async () => {
    await using cluster = await FakeCluster.start();
    const client = cluster.client({ bootstrap: "broker5:9093", requestTimeoutMs: 2_000, logger: silentLogger });
    const error = await failure(cluster, client.consumer({ group: "g", topics: ["t"] }).run({ eachRecord: () => {} }));
    expect(error.message).toMatch(/^Cannot join group "g" within 2000 ms \(requestTimeoutMs\): Cannot connect to broker5:9093/);
  });

  test("leaves the group when its client closes, and sends no further requests", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    const client = cluster.client();
    const running = client.consumer({ group: "g", topics: ["t"] }).run({ eachRecord: () => {} });
    await cluster.clock.advance(1_000);
    await cluster.run(Promise.all([client.close(), running]));
    expect(cluster.membership.memberIds("g")).toEqual([]);
    const calls = cluster.calls.length;
    await cluster.clock.advance(60_000);
    expect(cluster.calls.length).toBe(calls);
  });

  test.each([
    [{ topics: ["t"] }, "Cannot consume topics without a group"],
    [{ group: "g", topics: [] }, "Cannot consume without topics"],
    [{ group: "g", topics: ["t", "t"] }, 'Cannot use topics: it names "t" twice'],
    [{ group: "g", topics: ["t"], assign: ["t"] }, "Cannot use assign together with topics"],
    [{ group: "g", topics: ["t"], assignor: "sticky" }, 'Cannot use assignor: "sticky": it must be one of "uniform", "range"'],
    [{ group: "g", topics: ["t"], instanceId: "" }, 'Cannot use instanceId: ""'],
    [{ group: "g", assign: ["t"], onRevoked: () => {} }, "Cannot use onRevoked with assign: it applies only to members of a group"],
  ])("refuses %o at once", async (options, message) => {
    await using cluster = await FakeCluster.start();
    expect(() => cluster.client().consumer(options as never)).toThrow(OptionError);
    expect(() => cluster.client().consumer(options as never)).toThrow(message);
  });
});
