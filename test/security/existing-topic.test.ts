import { Ottla } from "@ottla/client";
import { BrokerCluster } from "@ottla/testbed";
import { expect, test } from "vitest";

test("with ifNotExists, a user who may only write finds an existing topic, and is told the permission for a new one", async () => {
  await using cluster = await BrokerCluster.start(1, {}, { shop: { write: ["orders", "refunds"] } });
  await cluster.ottla.admin().createTopics([{ name: "orders", partitions: 2 }, { name: "salaries" }]);
  const login = { user: "shop", password: cluster.logins?.passwords["shop"] ?? "", tls: { ca: cluster.logins?.ca ?? "" } };
  for (const bootstrap of [cluster.bootstrap, cluster.kafkaBootstrap]) {
    await using ottla = new Ottla({ bootstrap, ...login, logger: false });
    const admin = ottla.admin();
    expect(await admin.createTopic({ name: "orders" }, { ifNotExists: true })).toMatchObject({ existed: true, partitions: 2 });
    const denial = { error: "TOPIC_AUTHORIZATION_FAILED", message: expect.stringMatching(/: .*\bcreate\b/i) };
    await expect(admin.createTopic({ name: "orders" })).rejects.toMatchObject(denial);
    for (const name of ["refunds", "salaries"])
      await expect(admin.createTopic({ name }, { ifNotExists: true })).rejects.toMatchObject(denial);
  }
});

test("a send with acks: 0 and a read without the permission name it", async () => {
  await using cluster = await BrokerCluster.start(1, {}, { shop: { read: ["prices"], write: ["orders"] } });
  await cluster.ottla.admin().createTopics([{ name: "prices" }, { name: "orders" }]);
  const login = { user: "shop", password: cluster.logins?.passwords["shop"] ?? "", tls: { ca: cluster.logins?.ca ?? "" } };
  for (const bootstrap of [cluster.bootstrap, cluster.kafkaBootstrap]) {
    await using ottla = new Ottla({ bootstrap, ...login, logger: false });
    await expect(ottla.producer({ acks: 0 }).send("prices", { value: "1" })).rejects.toThrow(/may not write/);
    await expect(ottla.consumer({ assign: ["orders"] }).run({ eachRecord: () => {} })).rejects.toThrow(/may not read|permission Read/);
  }
});
