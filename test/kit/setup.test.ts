import { Ottla, type Rights, type Setup, topic, UnrecoverableError } from "@ottla/client";
import { avro } from "@ottla/schemas";
import { type Cluster, startCluster } from "@ottla/test";
import { describe, expect, test } from "vitest";

const orders = topic("orders", avro({ type: "record", name: "Order", fields: [{ name: "id", type: "int" }] }, { autoRegister: false }));
const setup = {
  cluster: "the-id-of-production",
  topics: [{ ...orders, partitions: 2, replicationFactor: 3, configs: { "retention.ms": "7d", "min.insync.replicas": 2 } }],
  users: { shop: { write: [orders] }, ops: { all: ["*"], cluster: ["all"] }, "*": { describe: ["public-*"] } },
  quotas: [{ user: "shop", limits: { producer_byte_rate: "10MB" } }],
} satisfies Setup;

test("one broker takes the set-up of production, and a reset returns to it", { tags: "slow" }, async () => {
  await using cluster = await startCluster(setup);
  const { user, password, ca } = cluster.login("ops");
  const schemaRegistry = { url: cluster.schemaRegistry, username: user, password };
  await using ottla = new Ottla({ bootstrap: cluster.bootstrap, user, password, tls: { ca }, schemaRegistry });
  const admin = ottla.admin();
  const started = await admin.describeSetup();
  expect(started).toMatchObject({
    topics: [{ name: "orders", partitions: 2, replicationFactor: 1, configs: { "retention.ms": "7d", "min.insync.replicas": "1" } }],
    users: { shop: { write: ["orders"] }, "*": { describe: ["public-*"] } },
    quotas: [{ user: "shop", limits: { producer_byte_rate: 10_000_000 } }],
  });

  await cluster.reset();
  await admin.apply({ partial: true, users: { shop: {} }, quotas: [{ user: "shop", limits: { producer_byte_rate: null } }] });
  await admin.deleteTopics(["orders"]);
  await cluster.reset();
  expect(await admin.describeSetup()).toEqual(started);
  // This codec does not register its schema itself.
  await ottla.producer().send(orders, { value: { id: 1 } });
  expect(await cluster.received(orders, 1)).toMatchObject([{ value: { id: 1 } }]);
});

test("the defaults and the settings of groups of a set-up outlast a reset", { tags: "slow" }, async () => {
  const groups = { senders: { "share.order": "key" } };
  await using cluster = await startCluster({ defaults: { "log.retention.ms": "90d", "min.insync.replicas": 2 }, groups });
  await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
  await cluster.send("jobs", { value: "job" });
  const ran = new AbortController();
  await ottla.consumer({ shareGroup: "senders", topics: ["jobs"] }).run({ signal: ran.signal, eachRecord: () => ran.abort() });
  await cluster.reset();
  expect(await ottla.admin().describeSetup()).toMatchObject({ defaults: { "log.retention.ms": "90d" }, groups });
});

test("a tiered topic needs no object store, and a user with a colon in its name can log in", { tags: "slow" }, async () => {
  await using cluster = await startCluster({
    topics: [{ name: "archive", configs: { "remote.storage.enable": true, "local.retention.ms": "1h" } }],
    users: { "svc:shop": { write: ["archive"] } },
  });
  const { user, password, ca } = cluster.login("svc:shop");
  await using ottla = new Ottla({ bootstrap: cluster.kafkaBootstrap, protocol: "kafka", user, password, tls: { ca } });
  await ottla.producer().send("archive", { value: "kept" });
  expect(await cluster.received("archive", 1)).toHaveLength(1);
});

describe("a worker's job fails for good", { tags: "slow" }, () => {
  const shareGroup = "mail.senders";

  async function failJob(rights: Rights, check: (cluster: Cluster) => Promise<void>): Promise<void> {
    await using cluster = await startCluster({ topics: ["webhooks"], users: { sender: { read: ["webhooks"], ...rights } } });
    const { user, password, ca } = cluster.login("sender");
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap, user, password, tls: { ca }, logger: false });
    const stop = new AbortController();
    const running = ottla.consumer({ shareGroup, topics: ["webhooks"] }).run({
      signal: stop.signal,
      retry: { attempts: 2, backoffMs: 10 },
      eachRecord: () => Promise.reject(new UnrecoverableError("410 Gone")),
    });
    await cluster.send("webhooks", { value: "event" });
    await check(cluster).finally(() => stop.abort());
    await running;
  }

  test.each([shareGroup, "mail.*", "*"])("shareGroups with %s lets it write the dead letter", async (name) => {
    await failJob({ shareGroups: [name] }, (cluster) => cluster.caughtUp(shareGroup));
  });

  test("without that permission, caughtUp names the dead-letter topic and does not blame the retries", async () => {
    await failJob({ groups: [shareGroup] }, async (cluster) => {
      const failure = (): Promise<string> => cluster.caughtUp(shareGroup, { timeoutMs: 200 }).then(() => "", String);
      await expect
        .poll(failure, { timeout: 30_000 })
        .toContain("may not write the default dead-letter topic ottla-dead-letters-mail.senders");
      expect(await failure()).not.toContain("attempts");
    });
  });
});
