import type { Ottla } from "@ottla/client";
import type { Settings } from "@ottla/node";
import { sendBack } from "@ottla/records";
import { describe, expect, onTestFinished, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const SECURED = {
  listeners: "SASL_PLAINTEXT://node-1:9092",
  "grpc.security.protocol": "SASL_PLAINTEXT",
  "sasl.initial.users": "admin=pencil, support=crayon",
  "authorizer.class.name": "acl",
  "super.users": "User:admin",
};

/** Those of docs/reference/groups.md, except for the groups. */
const PERMISSIONS = [
  ["topic", "ottla-send-back", ["create", "read", "write"]],
  ["topic", "failed", ["read"]],
  ["topic", "orders", ["read", "write", "describeConfigs"]],
  ["transactionalId", "ottla-send-back.failed", ["write"]],
] as const;

/** The group `billing` has processed all orders, and the group `mail` has put them all into the topic `failed`. */
async function shop(values: readonly string[], settings?: Settings) {
  const nodes = new SimulatedNodes();
  onTestFinished(() => nodes[Symbol.asyncDispose]());
  await nodes.start([1], [1], settings);
  const ottla = nodes.client("node-1:9093", settings === SECURED ? { user: "admin", password: "pencil" } : {});
  const run = <T>(promise: Promise<T>): Promise<T> => nodes.clock.run(promise);
  const drain = async (group: string, { isBroken = false } = {}): Promise<string[]> => {
    const found: string[] = [];
    const eachRecord = ({ value }: { value: unknown }): void => {
      if (isBroken) throw new Error("on purpose");
      found.push(String(value));
    };
    const consumer = ottla.consumer({ group, topics: ["orders"], until: "end" });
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

const send = (ottla: Ottla, { force = false } = {}) =>
  sendBack(ottla, "failed", { again: false, force, signal: new AbortController().signal });

test("a group that was reset is still known to skip the dead letters of others", { tags: "slow" }, async () => {
  const { ottla, run, drain } = await shop(["tea"]);
  await run(ottla.admin().resetGroupOffsets("billing", ["orders"], "beginning"));
  await run(send(ottla));
  expect(await drain("billing")).toEqual(["tea"]);
});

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

test("a consumer commits although the cluster allows no metadata in offsets", { tags: "slow" }, async () => {
  const { drain } = await shop(["tea"], { "offset.metadata.max.bytes": 0 });
  expect(await drain("billing")).toEqual([]);
});

describe.each([
  ["gRPC", "node-1:9093"],
  ["Kafka's protocol", "node-1:9092"],
])("over %s", (_, bootstrap) => {
  async function securedShop(visibleGroup: string) {
    const { nodes, ottla, run, drain } = await shop(["tea"], SECURED);
    const acls = [...PERMISSIONS, ["group", visibleGroup, ["describe"]] as const].flatMap(([resourceType, resource, operations]) =>
      operations.map((operation) => ({ principal: "User:support", resourceType, resource, operation })),
    );
    await run(ottla.admin().createAcls(acls));
    return { run, drain, support: nodes.client(bootstrap, { user: "support", password: "crayon" }) };
  }

  test("a user with the documented permissions sends a dead letter back to its group", { tags: "slow" }, async () => {
    const { run, drain, support } = await securedShop("*");
    await run(send(support));
    expect([await drain("mail"), await drain("billing")]).toEqual([["tea"], []]);
  });

  test("a user who cannot see the groups needs force, and still reaches only the group that failed", { tags: "slow" }, async () => {
    const { run, drain, support } = await securedShop("ottla-send-back.failed");
    await expect(run(send(support))).rejects.toThrow(/^Nothing was sent back.*Describe on all groups/);
    await run(send(support, { force: true }));
    expect([await drain("mail"), await drain("billing")]).toEqual([["tea"], []]);
  });

  test("of two senders at once, one is told of the other, and each dead letter goes back once", { tags: "slow" }, async () => {
    const { nodes, run, drain } = await shop(["tea", "jam"]);
    const outcomes = await run(Promise.allSettled([send(nodes.client(bootstrap)), send(nodes.client(bootstrap))]));
    const errors = outcomes.flatMap((each) => (each.status === "rejected" ? [String(each.reason)] : []));
    expect(errors).toEqual([expect.stringMatching(/Somebody else has begun to send back the dead letters of "failed"/)]);
    expect(await drain("mail")).toEqual(["tea", "jam"]);
  });
});

test("a consumer without a group skips a copy that is meant for a group", { tags: "slow" }, async () => {
  const { ottla, run } = await shop(["tea"]);
  await run(send(ottla));
  const records = await run(Array.fromAsync(ottla.consumer({ assign: ["orders"], until: "end" })));
  expect(records.map(({ offset }) => offset)).toEqual([0]);
});

test("a dead letter is not sent back to a deleted group, which would start over and read both", { tags: "slow" }, async () => {
  const { ottla, run, drain } = await shop(["tea"]);
  await run(ottla.admin().deleteGroups(["mail", "billing"]));
  await expect(run(send(ottla))).rejects.toThrow(/^Nothing was sent back.*"mail", which does not exist/);
  expect(await drain("mail")).toEqual(["tea"]);
});

describe.each([
  ["gRPC", "node-1:9093"],
  ["Kafka's protocol", "node-1:9092"],
])("a reset after a send-back, over %s", { tags: "slow" }, (_, bootstrap) => {
  const ORDERS = { topic: "orders", partition: 0 };
  const REFUSAL = /"mail" would process.*twice.*offset 2 of orders-0/;

  /** The originals have the offsets 0 and 1, and their copies 2 and 3. The later one is sent back first. */
  async function repairedShop() {
    const { nodes, ottla, run, drain } = await shop(["tea", "jam"]);
    const { signal } = new AbortController();
    for (const place of ["0/1", "0/0"]) await run(sendBack(ottla, "failed", { records: [place], again: false, force: false, signal }));
    await drain("mail");
    return { admin: nodes.client(bootstrap).admin(), run, drain };
  }

  test("is refused if the group would read an original and its copy, unless it is forced", async () => {
    const { admin, run, drain } = await repairedShop();
    await expect(run(admin.planGroupReset("mail", ["orders"], "beginning"))).rejects.toThrow(REFUSAL);
    await expect(run(admin.resetGroupOffsets("mail", ["orders"], 1))).rejects.toThrow(REFUSAL);
    await expect(run(admin.commitGroupOffsets("mail", [{ ...ORDERS, offset: 0 }]))).rejects.toThrow(REFUSAL);
    expect(await drain("mail")).toEqual([]);
    await run(admin.resetGroupOffsets("mail", ["orders"], "beginning", { force: true }));
    expect(await drain("mail")).toEqual(["tea", "jam", "jam", "tea"]);
  });

  test("replays each record once from the offset that the refusal names, or in a new group", async () => {
    const { admin, run, drain } = await repairedShop();
    await run(admin.resetGroupOffsets("mail", ["orders"], 2));
    expect(await drain("mail")).toEqual(["jam", "tea"]);
    expect(await drain("mail-2")).toEqual(["tea", "jam"]);
  });

  test("replays the copies once the originals are deleted", async () => {
    const { admin, run, drain } = await repairedShop();
    await run(admin.deleteRecords([{ ...ORDERS, before: 2 }]));
    await run(admin.commitGroupOffsets("mail", [{ ...ORDERS, offset: 0 }]));
    expect(await drain("mail")).toEqual(["jam", "tea"]);
  });

  test("is not refused for another group", async () => {
    const { admin, run, drain } = await repairedShop();
    await run(admin.resetGroupOffsets("billing", ["orders"], "beginning"));
    expect(await drain("billing")).toEqual(["tea", "jam"]);
  });
});

test("a user who may not read what was sent back can still reset a group", { tags: "slow" }, async () => {
  const { nodes, ottla, run, drain } = await shop(["tea"], SECURED);
  const resources = [
    { resourceType: "topic", resource: "orders" },
    { resourceType: "group", resource: "billing" },
  ] as const;
  await run(ottla.admin().createAcls(resources.map((each) => ({ ...each, principal: "User:support", operation: "read" }))));
  await run(send(ottla));
  await run(
    nodes.client("node-1:9093", { user: "support", password: "crayon" }).admin().resetGroupOffsets("billing", ["orders"], "beginning"),
  );
  expect(await drain("billing")).toEqual(["tea"]);
});

describe.each([
  ["gRPC", "node-1:9093"],
  ["Kafka's protocol", "node-1:9092"],
])("a user who may read only a group and its topic, over %s", { tags: "slow" }, (_, bootstrap) => {
  async function shopOfMailTeam() {
    const { nodes, ottla, run, drain } = await shop(["tea"], SECURED);
    const resources = [
      { resourceType: "topic", resource: "orders" },
      { resourceType: "group", resource: "mail" },
    ] as const;
    await run(ottla.admin().createAcls(resources.map((each) => ({ ...each, principal: "User:support", operation: "read" }))));
    return { ottla, run, drain, admin: nodes.client(bootstrap, { user: "support", password: "crayon" }).admin() };
  }

  test("cannot make the group read an original and its copy, except by force", async () => {
    const { ottla, run, drain, admin } = await shopOfMailTeam();
    await run(send(ottla));
    await run(ottla.producer().send("orders", { value: "jam" }));
    expect(await drain("mail")).toEqual(["tea", "jam"]);
    await expect(run(admin.resetGroupOffsets("mail", ["orders"], "beginning"))).rejects.toThrow(
      /"mail" may process.*twice.*offset 1 of orders-0/,
    );
    expect(await drain("mail")).toEqual([]);
    await run(admin.resetGroupOffsets("mail", ["orders"], 2));
    expect(await drain("mail")).toEqual(["jam"]);
    await run(admin.resetGroupOffsets("mail", ["orders"], "beginning", { force: true }));
    expect(await drain("mail")).toEqual(["tea", "tea", "jam"]);
  });

  test("cannot replay an original whose edited copy went to another partition, but can replay what follows it", async () => {
    const { ottla, run, drain, admin } = await shopOfMailTeam();
    await run(ottla.admin().createPartitions("orders", 2));
    const { signal } = new AbortController();
    const edited = { key: "d", value: "green tea", headers: [] };
    await run(sendBack(ottla, "failed", { records: ["0/0"], edited, again: false, force: false, signal }));
    await run(ottla.producer().send("orders", { value: "jam", partition: 0 }));
    expect((await drain("mail")).toSorted()).toEqual(["green tea", "jam"]);
    const rewind = (...offsets: number[]) =>
      run(
        admin.commitGroupOffsets(
          "mail",
          offsets.map((offset, partition) => ({ topic: "orders", partition, offset })),
        ),
      );
    const refusal = /"mail" may process.*twice.*offset 0 of orders-1/;
    await expect(rewind(0)).rejects.toThrow(refusal);
    await run(ottla.producer().send("orders", { value: "ham", partition: 1 }));
    expect(await drain("mail")).toEqual(["ham"]);
    await expect(rewind(0, 1)).rejects.toThrow(refusal);
    await rewind(1, 1);
    expect((await drain("mail")).toSorted()).toEqual(["ham", "jam"]);
  });

  test("resets the group if nothing was ever sent back, which is all that the cluster tells of other topics", async () => {
    const { ottla, run, drain, admin } = await shopOfMailTeam();
    const errorOf = (topic: string) => run(admin.describeTopics([topic])).catch(({ error }: { error: string }) => error);
    expect([await errorOf("ottla-send-back"), await errorOf("absent")]).toEqual([
      "UNKNOWN_TOPIC_OR_PARTITION",
      "TOPIC_AUTHORIZATION_FAILED",
    ]);
    await run(admin.resetGroupOffsets("mail", ["orders"], "beginning"));
    expect(await drain("mail")).toEqual(["tea"]);
    await run(send(ottla));
    expect(await errorOf("ottla-send-back")).toBe("TOPIC_AUTHORIZATION_FAILED");
  });
});
