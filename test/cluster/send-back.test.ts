import { type Acl, type ConsumerRecord, type GroupConsumerOptions, json, type Ottla, topic, UnrecoverableError } from "@ottla/client";
import { delay } from "@ottla/host";
import type { Settings } from "@ottla/node";
import { sendBack } from "@ottla/records";
import { describe, expect, onTestFinished, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const typed = topic("payments", json<number>());

const SECURED = {
  listeners: "SASL_PLAINTEXT://node-1:9092",
  "grpc.security.protocol": "SASL_PLAINTEXT",
  "sasl.initial.users": "admin=pencil, support=crayon",
  "authorizer.class.name": "acl",
  "super.users": "User:admin",
};

/** Those of docs/reference/groups.md. */
const PERMISSIONS = [
  ["topic", "ottla-send-back", ["create", "read", "write"]],
  ["topic", "failed", ["read"]],
  ["topic", "orders", ["read", "write", "describeConfigs"]],
  ["group", "ottla-send-back.failed", ["describe"]],
  ["transactionalId", "ottla-send-back.failed", ["write"]],
] as const;

/** The group `billing` has processed all orders, and the group `mail` has put them all into the topic `failed`. */
async function shop(values: readonly string[], settings?: Settings) {
  const nodes = new SimulatedNodes();
  onTestFinished(() => nodes[Symbol.asyncDispose]());
  await nodes.start([1], [1], settings);
  const ottla = nodes.client("node-1:9093", settings === SECURED ? { user: "admin", password: "pencil" } : {});
  const run = <T>(promise: Promise<T>): Promise<T> => nodes.clock.run(promise);
  const drain = async (
    group: string,
    { isBroken = false, client = ottla, topics = ["orders"] as string[] | RegExp } = {},
  ): Promise<string[]> => {
    const found: string[] = [];
    const eachRecord = ({ value }: { value: unknown }): void => {
      if (isBroken) throw new Error("on purpose");
      found.push(String(value));
    };
    const consumer = client.consumer({ group, topics, until: "end" });
    await run(consumer.run({ deadLetterTopic: "failed", eachRecord }).then(() => consumer.close()));
    return found;
  };
  await run(ottla.admin().createTopics(["orders", "failed"].map((name) => ({ name, partitions: 1 }))));
  const records = values.map((value) => ({ value }));
  await run(ottla.producer().sendAll("orders", records));
  await drain("billing");
  await drain("mail", { isBroken: true });
  return { nodes, ottla, run, drain };
}

const send = (ottla: Ottla, options = {}) => sendBack(ottla, "failed", { again: false, signal: new AbortController().signal, ...options });

test("what the first format of the memory topic lists is not sent again", { tags: "slow" }, async () => {
  const { ottla, run, drain } = await shop(["a", "b", "c", "d"]);
  const [failed] = await run(ottla.admin().describeTopics(["failed"]));
  await run(ottla.admin().createTopic({ name: "ottla-send-back", partitions: 1, configs: { "cleanup.policy": "compact" } }));
  const stored = [
    { key: "barrier", value: "" },
    { key: `${failed!.id}/0`, value: '{"topic":"failed","sent":[[0,1],[2,3]]}' },
  ];
  await run(ottla.producer().sendAll("ottla-send-back", stored));
  await run(send(ottla));
  expect(await drain("mail")).toEqual(["b", "d"]);
});

test(
  "a copy that release 0.2.0 has stored reaches only its group, without the header that would hide a new record",
  { tags: "slow" },
  async () => {
    const { ottla, run, drain } = await shop(["tea"]);
    await run(ottla.producer().send("orders", { value: "tea", headers: { trace: "7", "ottla-only-for": "orders mail" } }));
    const [copy] = await run(Array.fromAsync(ottla.consumer({ group: "mail", topics: ["orders"], until: "end" })));
    expect(copy?.headers.map(({ key }) => key)).toEqual(["trace"]);
    expect(await drain("billing")).toEqual([]);
    expect(await run(Array.fromAsync(ottla.consumer({ assign: ["orders"], until: "end" })))).toHaveLength(1);
  },
);

test("a group does not get the copies of a deleted topic as records of a new one", { tags: "slow" }, async () => {
  const { ottla, run, drain } = await shop(["tea"]);
  await run(send(ottla));
  await run(ottla.admin().deleteTopics(["orders"]));
  await run(ottla.producer().send("orders", { value: "jam" }));
  expect(await drain("mail")).toEqual(["jam"]);
});

test("a dead letter is not sent back to a deleted group, which would start over and read both", { tags: "slow" }, async () => {
  const { ottla, run, drain } = await shop(["tea"]);
  await run(ottla.admin().deleteGroups(["mail"]));
  expect((await run(send(ottla))).leftBehind).toEqual([expect.stringMatching(/0\/0.*"mail" does not exist.*--all-groups/)]);
  expect(await drain("mail")).toEqual(["tea"]);
});

test("copies count toward the lag of a stopped group before it has read any", { tags: "slow" }, async () => {
  const { ottla, run } = await shop(["tea"]);
  await run(send(ottla));
  const lags = await run(ottla.admin().groupLag("mail"));
  expect(lags.filter(({ lag }) => lag !== 0).map(({ topic }) => topic)).toEqual(["ottla-sent-back.mail.orders"]);
});

test("a member that is busy with a copy is named as its reader, and its offsets there cannot be deleted", { tags: "slow" }, async () => {
  const { nodes, ottla, run } = await shop(["tea", "jam"]);
  await run(send(ottla));
  const busy = Promise.withResolvers<void>();
  const consumer = ottla.consumer({ group: "mail", topics: ["orders"] });
  const running = consumer.run({ deadLetterTopic: "failed", eachRecord: ({ offset }) => (offset === 1 ? busy.promise : undefined) });
  await run(delay(nodes.clock, 20_000));
  const [original, copies] = await run(ottla.admin().groupLag("mail"));
  const deletion = await run(ottla.admin().deleteGroupOffsets("mail", [copies!])).catch((error: unknown) => error);
  busy.resolve();
  await run(Promise.all([consumer.close(), running]));
  expect(copies).toMatchObject({ committed: 1, owner: original?.owner });
  expect(copies?.hint).toBeUndefined();
  expect(deletion).toMatchObject({ error: "GROUP_SUBSCRIBED_TO_TOPIC" });
});

test("a reset of all topics to the beginning repeats a record that was sent back once", { tags: "slow" }, async () => {
  const { ottla, run, drain } = await shop(["tea"]);
  await run(send(ottla));
  await drain("mail");
  await run(ottla.admin().resetGroupOffsets("mail", ["orders", "ottla-sent-back.mail.orders"], "beginning"));
  expect(await drain("mail")).toEqual(["tea"]);
  await run(ottla.admin().resetGroupOffsets("mail", ["ottla-sent-back.mail.orders"], "beginning"));
  expect(await drain("mail")).toEqual(["tea"]);
});

describe.each([
  ["gRPC", "node-1:9093"],
  ["Kafka's protocol", "node-1:9092"],
])("over %s", { tags: "slow" }, (_, bootstrap) => {
  const allow = (resourceType: Acl["resourceType"], resource: string, operation: Acl["operation"]): Acl => ({
    principal: "User:support",
    resourceType,
    resource,
    operation,
  });

  test("a user with the documented permissions sends a dead letter back to its group", async () => {
    const { nodes, ottla, run, drain } = await shop(["tea"], SECURED);
    await run(
      ottla.admin().createAcls(PERMISSIONS.flatMap(([type, name, operations]) => operations.map((each) => allow(type, name, each)))),
    );
    await run(send(nodes.client(bootstrap, { user: "support", password: "crayon" })));
    expect([await drain("mail"), await drain("billing")]).toEqual([["tea"], []]);
  });

  test("the ACLs of the original topic decide who may read a copy", async () => {
    const { nodes, ottla, run, drain } = await shop(["tea"], SECURED);
    await run(send(ottla));
    const client = nodes.client(bootstrap, { user: "support", password: "crayon" });
    await run(ottla.admin().createAcls([allow("group", "mail", "read"), allow("topic", "orders", "read")]));
    expect(await drain("mail", { client })).toEqual(["tea"]);
    await run(ottla.admin().createAcls([allow("topic", "*", "read"), { ...allow("topic", "orders", "all"), deny: true }]));
    const copies = client.consumer({ assign: ["ottla-sent-back.mail.orders"], until: "end" });
    await expect(run(Array.fromAsync(copies))).rejects.toMatchObject({ error: "TOPIC_AUTHORIZATION_FAILED" });
  });

  test("of two senders at once, one is told of the other, and each dead letter goes back once", async () => {
    const { nodes, run, drain } = await shop(["tea", "jam"]);
    const outcomes = await run(Promise.allSettled([send(nodes.client(bootstrap)), send(nodes.client(bootstrap))]));
    const errors = outcomes.flatMap((each) => (each.status === "rejected" ? [String(each.reason)] : []));
    expect(errors).toEqual([expect.stringMatching(/Somebody else has begun to send back the dead letters of "failed"/)]);
    expect(await drain("mail")).toEqual(["tea", "jam"]);
  });

  test("a pattern reads the copies of its own group, and no others", async () => {
    const { nodes, ottla, run, drain } = await shop(["tea"]);
    await run(send(ottla));
    const options = { client: nodes.client(bootstrap), topics: /orders/ };
    expect([await drain("mail", options), await drain("billing", options)]).toEqual([["tea"], []]);
  });

  const readers = {
    "a member": { topics: [typed] },
    "a classic member": { topics: [typed], groupProtocol: "classic" },
    "a member that starts at the end": { topics: [typed], offsetReset: "latest" },
    "a consumer with assign": { assign: [typed] },
  } as const;

  test.each(Object.entries(readers))("%s gets the original while it runs, and may commit the offset that it sees", async (_, options) => {
    const { nodes, ottla, run } = await shop([]);
    await run(ottla.admin().createTopic({ name: typed.name, partitions: 3 }));
    const client = nodes.client(bootstrap);
    const seen: ConsumerRecord<number, string>[] = [];
    const start = async () => {
      const consumer = client.consumer({ group: "booking", autoCommit: false, ...options } as GroupConsumerOptions<typeof typed>);
      const running = consumer.run({
        deadLetterTopic: "failed",
        async eachRecord(record) {
          if (seen.push(record) === 1) throw new Error("on purpose");
          await consumer.commit([{ topic: record.topic, partition: record.partition, offset: record.offset + 1 }]);
        },
      });
      await run(consumer.assignment());
      return () => run(Promise.all([consumer.close(), running]));
    };
    const pass = (ms: number) => run(delay(nodes.clock, ms));
    let stop = await start();
    const timestamp = nodes.clock.wallMs() - 60_000;
    for (const value of [1, 2, 3])
      await run(ottla.producer().send(typed, { key: "ann", value, timestamp, headers: { trace: "7" }, partition: 2 }));
    await pass(1_000);
    await run(send(ottla));
    await pass(10_000);
    expect(seen.at(-1)).toEqual({ ...seen[0], partition: -3, offset: 0 });
    await stop();
    stop = await start();
    await pass(10_000);
    // Deleting the topic of the copies does not disturb the consumer.
    await run(ottla.admin().deleteTopics(["ottla-sent-back.booking.payments"]));
    await pass(10_000);
    await run(ottla.producer().send(typed, { value: 4 }));
    await pass(1_000);
    await stop();
    expect(seen.map(({ value }) => value)).toEqual([1, 2, 3, 1, 4]);
  });
});

test("a running worker that starts at the end gets its dead job back", { tags: "slow" }, async () => {
  const { nodes, ottla, run } = await shop([]);
  const pass = (ms: number) => run(delay(nodes.clock, ms));
  const seen: unknown[] = [];
  const worker = ottla.consumer({ shareGroup: "packers", topics: ["orders"], offsetReset: "latest" });
  const running = worker.run({
    deadLetterTopic: "failed",
    eachRecord({ topic, value, timestamp, headers }) {
      if (seen.push([topic, String(value), timestamp, headers]) === 1) throw new UnrecoverableError("on purpose");
    },
  });
  await pass(10_000);
  await run(ottla.producer().send("orders", { value: "lamp", timestamp: 5_000 }));
  await pass(10_000);
  await run(send(ottla));
  await pass(20_000);
  await run(Promise.all([worker.close(), running]));
  expect(seen).toEqual([0, 1].map(() => ["orders", "lamp", 5_000, []]));
});
