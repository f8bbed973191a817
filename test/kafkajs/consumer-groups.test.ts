import { expect, test } from "vitest";
import type { PartitionAssigner } from "kafkajs";
import { libraries, outcomeOf, Scene, useBoth } from "./both.ts";
import { append, collect, orderOf, payloadsOf, QUICK_RETRY, subscriber, until, untilCommitted, watchPartitions } from "./consuming.ts";

const { onBoth, onOttla } = useBoth();
const PAIRS = [
  ["kafkajs", "ottla"],
  ["ottla", "kafkajs"],
] as const;

/** Gives each member the partitions that its user data names, and leaves out a member that names none. */
function wishing({ library: { AssignerProtocol } }: Scene, wish: string, beforeAssign = (): void => {}): PartitionAssigner {
  const { MemberMetadata, MemberAssignment } = AssignerProtocol;
  return ({ cluster }) => ({
    name: "wishes",
    version: 3,
    protocol: ({ topics }) => ({ name: "wishes", metadata: MemberMetadata.encode({ version: 3, topics, userData: Buffer.from(wish) }) }),
    async assign({ members, topics: [topic = ""] }) {
      await cluster.refreshMetadata();
      beforeAssign();
      return members.flatMap(({ memberId, memberMetadata }) => {
        const userData = MemberMetadata.decode(memberMetadata)?.userData ?? Buffer.alloc(0);
        const partitions = cluster
          .findTopicPartitionMetadata(topic)
          .map(({ partitionId }) => partitionId)
          .filter((id) => userData.includes(`${id}`));
        return partitions.length === 0
          ? []
          : { memberId, memberAssignment: MemberAssignment.encode({ version: 3, assignment: { [topic]: partitions }, userData }) };
      });
    },
  });
}

test.concurrent("describeGroup and GROUP_JOIN describe the member", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 0 });
    const consumer = await subscriber(scene, topic);
    const { MemberMetadata, MemberAssignment } = scene.library.AssignerProtocol;
    const joins = payloadsOf(consumer, "GROUP_JOIN");
    await collect(consumer);
    const { members, ...group } = await consumer.describeGroup();
    const { memberId, leaderId, duration: _, ...join } = joins[0] ?? {};
    return {
      group,
      join,
      members: members.map((each) => [
        each.memberId === memberId && memberId === leaderId,
        each.clientId,
        MemberMetadata.decode(each.memberMetadata)?.topics,
        MemberAssignment.decode(each.memberAssignment)?.assignment,
      ]),
    };
  });
  expect(result).toMatchObject({
    group: { groupId: "group", state: "Stable", protocol: "RoundRobinAssigner" },
    join: { isLeader: true, memberAssignment: { t: [0] } },
    members: [[true, "kafkajs", ["t"], { t: [0] }]],
  });
});

test.concurrent("run without a subscription joins the group", async () => {
  const result = await onBoth(async (scene) => {
    const consumer = await scene.consumer({ retry: QUICK_RETRY });
    const joins = payloadsOf(consumer, "GROUP_JOIN");
    await collect(consumer);
    return joins.map((join) => join["memberAssignment"]);
  });
  expect(result).toEqual([{}]);
});

test.concurrent.for([...PAIRS, ["kafkajs", "ottla", "cooperative"]] as const)(
  "a leader of %s shares its group with %s, and hands it over (%#)",
  async ([leading, following, rebalancing]) => {
    const result = await onOttla(async (scene) => {
      await using theirs = new Scene(libraries.kafkajs, scene.brokers);
      const scenes = { ottla: scene, kafkajs: theirs };
      const topic = await scene.topic("t", { partitions: 2, records: 1 });
      const leader = await subscriber(scenes[leading], topic, { groupId: scene.group });
      const follower = await subscriber(scenes[following], topic, { groupId: scene.group, ottla: { rebalancing } });
      const shares = [leader, follower].map((each) => watchPartitions(each, topic));
      const first = await collect(leader);
      await untilCommitted(scene, { "t-0": 1, "t-1": 1 });
      const second = await collect(follower);
      await until(() => shares.map((share) => share()?.length), [1, 1]);
      for (const partition of [0, 1]) await append(scene, topic, ["shared"], partition);
      await untilCommitted(scene, { "t-0": 2, "t-1": 2 });
      await leader.disconnect();
      await until(() => shares[1]?.()?.length, 2);
      for (const partition of [0, 1]) await append(scene, topic, ["alone"], partition);
      await untilCommitted(scene, { "t-0": 3, "t-1": 3 });
      return [first.toSorted(), second];
    });
    expect(result).toEqual([
      ["0:0", "1:0", "shared"],
      ["shared", "alone", "alone"],
    ]);
  },
);

test.concurrent.for(PAIRS)("an async assigner in %s gets the user data of %s", async ([leading, following]) => {
  const result = await onOttla(async (scene) => {
    await using theirs = new Scene(libraries.kafkajs, scene.brokers);
    const scenes = { ottla: scene, kafkajs: theirs };
    const topic = await scene.topic("t", { partitions: 3, records: 1 });
    const join = async (on: Scene, wish: string): Promise<string[]> =>
      collect(
        await subscriber(on, topic, {
          groupId: scene.group,
          partitionAssigners: [wishing(on, wish), on.library.PartitionAssigners.roundRobin],
        }),
      );
    const first = await join(scenes[leading], "1");
    await untilCommitted(scene, { "t-1": 1 });
    const seen = [first, await join(scenes[following], ""), await join(scenes[following], "02")];
    await untilCommitted(scene, { "t-0": 1, "t-1": 1, "t-2": 1 });
    return seen.map((values) => values.toSorted());
  });
  expect(result).toEqual([["1:0"], [], ["0:0", "2:0"]]);
});

test.concurrent("the error of an assigner in the first join is the error of the crash", async () => {
  const result = await onBoth(async (scene) => {
    const error = new Error("no wishes");
    const assigner = wishing(scene, "0", () => {
      throw error;
    });
    const consumer = await subscriber(scene, await scene.topic("t"), { partitionAssigners: [assigner] });
    const crashes = payloadsOf(consumer, "CRASH");
    await collect(consumer);
    return crashes.map((crash) => [crash["error"] === error, crash["restart"]]);
  });
  expect(result).toEqual([[true, false]]);
});

test.concurrent("an assigner that fails in a rebalance is retried, and does not block the group", async () => {
  const result = await onOttla(async (scene) => {
    const topic = await scene.topic("t", { partitions: 2 });
    let calls = 0;
    const failSecond = (): void => {
      if (++calls === 2) throw new Error("once");
    };
    const join = async (wish: string): Promise<string[]> =>
      collect(
        await subscriber(scene, topic, {
          sessionTimeout: 300_000,
          rebalanceTimeout: 300_000,
          partitionAssigners: [wishing(scene, wish, failSecond)],
        }),
      );
    const seen = [await join("0"), await join("1")];
    for (const partition of [0, 1]) await append(scene, topic, [`${partition}`], partition);
    await untilCommitted(scene, { "t-0": 1, "t-1": 1 });
    return seen;
  });
  expect(result).toEqual([["0"], ["1"]]);
});

test.concurrent("partitions of other topics from a leader of kafkajs are reported", async () => {
  const result = await onBoth(async (scene) => {
    await using theirs = new Scene(libraries.kafkajs, scene.brokers);
    await collect(await subscriber(theirs, await scene.topic("other", { partitions: 2 }), { groupId: scene.group }));
    const topic = await scene.topic("t", { records: 0 });
    const consumer = await subscriber(scene, topic);
    const reports = payloadsOf(consumer, "RECEIVED_UNSUBSCRIBED_TOPICS");
    await collect(consumer);
    return { ...reports[0], memberId: undefined, generationId: undefined };
  });
  expect(result).toEqual({ groupId: "group", assignedTopics: ["other"], topicsSubscribed: ["t"], topicsNotSubscribed: ["other"] });
});

test.concurrent("heartbeat rejects in a rebalance, after which the message comes again", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { records: 2 });
    const consumer = await subscriber(scene, topic);
    const order = orderOf(consumer, ["REBALANCING", "GROUP_JOIN", "CRASH"]);
    let error: unknown;
    const first = await collect(consumer, {
      async eachMessage(payload) {
        if (payload.message.offset === "0" || error !== undefined) return;
        await until(async () => (error = await outcomeOf(() => payload.heartbeat())) !== undefined);
        throw error;
      },
    });
    await until(() => first.length, 2);
    const second = await collect(await subscriber(scene, topic));
    await untilCommitted(scene, { "t-0": 2 });
    await until(() => order.length >= 3);
    return { error, order: order.slice(0, 3), seen: [...first, ...second] };
  });
  expect(result).toMatchObject({
    error: { type: "REBALANCE_IN_PROGRESS" },
    order: ["GROUP_JOIN", "REBALANCING", "GROUP_JOIN"],
    seen: ["0:0", "0:1", "0:1"],
  });
});

// Kafka 3 lacks the protocol for "server".
test.concurrent.for(process.env["ANY_KAFKA"] ? ["cooperative"] : ["cooperative", "server"])(
  "with rebalancing: %s, a partition that stays keeps its position",
  async (rebalancing) => {
    const result = await onOttla(async (scene) => {
      const topic = await scene.topic("t", { partitions: 2, records: 1 });
      const config = { ottla: { rebalancing } };
      const [one, other] = [await subscriber(scene, topic, config), await subscriber(scene, topic, config)];
      const shares = [one, other].map((each) => watchPartitions(each, topic));
      const first = await collect(one, { autoCommit: false });
      await until(() => first.length, 2);
      const second = await collect(other);
      await until(() => shares.map((share) => share()?.length), [1, 1]);
      for (const partition of [0, 1]) await append(scene, topic, ["new"], partition);
      await until(() => [first.at(-1), second.at(-1)], ["new", "new"]);
      await until(async () => Object.values(await scene.committed()), [2]);
      return [first.length, second.length];
    });
    expect(result).toEqual([3, 2]);
  },
);

test.concurrent("a static member stays in its group after a disconnect, and crashes if another takes its instanceId", async () => {
  const result = await onOttla(async (scene) => {
    const topic = await scene.topic("t");
    const config = { ottla: { instanceId: "pod-1" } };
    const [one, other] = [await subscriber(scene, topic, config), await subscriber(scene, topic, config)];
    const crashes = payloadsOf(one, "CRASH");
    await collect(one);
    await collect(other);
    await until(() => crashes.length, 1);
    await other.disconnect();
    return { crashes, members: (await other.describeGroup()).members.length };
  });
  expect(result).toMatchObject({ crashes: [{ restart: false }], members: 1 });
});

test.concurrent("a replaced static member crashes, also if a callback that was still running throws", async () => {
  const crashes = await onOttla(async (scene) => {
    const topic = await scene.topic("t", { records: 1 });
    const config = { ottla: { instanceId: "pod-1" } };
    const [one, other] = [await subscriber(scene, topic, config), await subscriber(scene, topic, config)];
    const [ofOne, ofOther] = [payloadsOf(one, "CRASH"), payloadsOf(other, "CRASH")];
    let calls = 0;
    await one.run({
      partitionsConsumedConcurrently: 2,
      eachBatch: async ({ isStale }) => {
        if (++calls > 1) return;
        await until(() => Number(isStale()), 1);
        throw new Error("The bank does not respond");
      },
    });
    await until(() => calls, 1);
    await collect(other);
    await until(() => ofOne.length + ofOther.length, 1);
    return [ofOne, ofOther];
  });
  expect(crashes).toMatchObject([[{ restart: false }], []]);
});

test.concurrent("wrong options in ottla are rejected by name", async () => {
  const result = await onOttla(async (scene) => {
    const configs = [
      { ottla: { rebalancing: "fast" } },
      { ottla: { instance: "a" } },
      { ottla: { rebalancing: "server" }, partitionAssigners: [wishing(scene, "")] },
    ];
    return (await Promise.all(configs.map((config) => outcomeOf(() => scene.kafka().consumer({ groupId: "g", ...config }))))).map(String);
  });
  expect(result).toEqual(["'fast'", "'instance'", "partitionAssigners"].map((text) => expect.stringContaining(text)));
});
