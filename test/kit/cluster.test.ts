import { Ottla } from "@ottla/client";
import { Kafka, logLevel, type Producer } from "kafkajs";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startCluster, useCluster } from "@ottla/test";

/** A service as people write it with kafkajs: it makes an invoice of each order. */
class Billing {
  readonly #kafka: Kafka;
  readonly #consumer;
  readonly #producer;
  readonly #fromBeginning: boolean;

  /** @param brokers for `bootstrap`
   * @param fromBeginning whether it reads records that were written before it started */
  constructor(brokers: string[], fromBeginning: boolean) {
    this.#fromBeginning = fromBeginning;
    this.#kafka = new Kafka({ brokers, clientId: "billing-service", logLevel: logLevel.NOTHING, retry: { initialRetryTime: 20 } });
    this.#consumer = this.#kafka.consumer({ groupId: "billing" });
    this.#producer = this.#kafka.producer();
  }

  async start(): Promise<void> {
    await Promise.all([this.#consumer.connect(), this.#producer.connect()]);
    await this.#consumer.subscribe({ topics: ["orders"], fromBeginning: this.#fromBeginning });
    await this.#consumer.run({
      eachMessage: async ({ message }) => {
        const { id, total } = JSON.parse(String(message.value)) as { id: number; total: number };
        await this.#producer.send({ topic: "invoices", messages: [{ value: JSON.stringify({ orderId: id, total }) }] });
      },
    });
  }

  async stop(): Promise<void> {
    await Promise.all([this.#consumer.disconnect(), this.#producer.disconnect()]);
  }
}

describe("a service with three brokers", () => {
  const cluster = useCluster({ brokers: 3, topics: [{ name: "orders", partitions: 3 }, "invoices"] });
  let billing: Billing;
  beforeAll(async () => {
    billing = new Billing(cluster.kafkaBootstrap, true);
    await billing.start();
  });
  afterAll(() => billing.stop());

  test("an order gets its invoice, also when a broker dies", async () => {
    await cluster.ready("billing");
    await cluster.leaderOf("invoices").kill();
    await cluster.send("orders", { key: "ann", value: { id: 1, total: 12 } });
    const [invoice] = await cluster.received("invoices", 1);
    expect(invoice?.value).toEqual({ orderId: 1, total: 12 });
    await cluster.caughtUp("billing");
  });

  // A list that changes again later lets kafkajs block its process for good, if it is disconnected then.
  test("kafkajs sees a killed broker leave the cluster at once", async () => {
    // The last broker is never the one that is killed, so the request cannot meet a broken connection.
    const admin = new Kafka({ brokers: cluster.kafkaBootstrap.slice(-1), logLevel: logLevel.NOTHING }).admin();
    await admin.connect();
    await cluster.leaderOf("invoices").kill();
    expect((await admin.describeCluster()).brokers).toHaveLength(2);
    await admin.disconnect();
  });

  test("each test begins without records, and with all brokers", async () => {
    expect(await cluster.received("orders")).toEqual([]);
    await cluster.ready("billing");
    await cluster.send("orders", [{ value: { id: 2, total: 1 } }]);
    expect(await cluster.received("invoices", 1)).toMatchObject([{ value: { orderId: 2 } }]);
  });

  test("an answer that is lost makes the service send twice", async () => {
    await cluster.ready("billing");
    await cluster.answer("Produce", "lost-answer", { topic: "invoices" });
    await cluster.send("orders", { value: { id: 3, total: 1 } });
    expect(await cluster.received("invoices", 2)).toMatchObject([{ value: { orderId: 3 } }, { value: { orderId: 3 } }]);
  });

  test("a refused request is sent again, and stored once", async () => {
    await cluster.ready("billing");
    await cluster.answer("Produce", "NOT_LEADER_OR_FOLLOWER", { times: 2, clientId: "billing-service" });
    await cluster.send("orders", { value: { id: 4, total: 1 } });
    await cluster.caughtUp("billing");
    expect(await cluster.received("invoices")).toMatchObject([{ value: { orderId: 4 } }]);
  });
});

describe("one broker", () => {
  const cluster = useCluster({ topics: ["orders", "orders-failed"] });

  test("a group that begins at the end gets what is sent once it is ready", async () => {
    const billing = new Billing(cluster.kafkaBootstrap, false);
    await cluster.send("orders", { value: { id: 1, total: 1 } });
    await billing.start();
    await cluster.ready("billing");
    await cluster.send("orders", { value: { id: 2, total: 1 } });
    expect(await cluster.received("invoices", 1)).toMatchObject([{ value: { orderId: 2 } }]);
    await billing.stop();
  });

  test("records come back as they were sent", async () => {
    const timestamp = 1_700_000_000_000;
    await cluster.send("orders", [
      { key: "ann", value: "tea", headers: { source: "shop" }, timestamp },
      { value: [1, "two"], timestamp: timestamp + 1 },
      { value: Uint8Array.of(0xff, 0), timestamp: timestamp + 2 },
      { key: "ann", value: null, timestamp: timestamp + 3 },
    ]);
    expect(await cluster.received("orders", 4)).toEqual([
      { topic: "orders", partition: 0, offset: expect.any(Number), timestamp, key: "ann", value: "tea", headers: { source: "shop" } },
      expect.objectContaining({ key: null, value: [1, "two"] }),
      expect.objectContaining({ value: Buffer.of(0xff, 0) }),
      expect.objectContaining({ key: "ann", value: null }),
    ]);
  });

  test("different binary keys and headers stay different", async () => {
    await cluster.send("orders", [
      { key: Uint8Array.of(0xff, 1), value: "", headers: { trace: Uint8Array.of(0x80) } },
      { key: Uint8Array.of(0xfe, 1), value: "", headers: { trace: Uint8Array.of(0x81) } },
    ]);
    expect(await cluster.received("orders", 2)).toMatchObject([
      { key: "0xff01", headers: { trace: "0x80" } },
      { key: "0xfe01", headers: { trace: "0x81" } },
    ]);
  });

  test("a timeout names a kafkajs consumer that started at the end", async () => {
    const billing = new Billing(cluster.kafkaBootstrap, false);
    await cluster.send("orders", { value: { id: 1, total: 1 } });
    await billing.start();
    await cluster.ready("billing");
    await expect(cluster.received("invoices", 1, { timeoutMs: 100 })).rejects.toThrow(/group billing started at offset \d+ .* at the end/);
    await billing.stop();
  });

  test("a timeout names a consumer that has stopped committing", async () => {
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
    await cluster.send("orders", { value: "tea" });
    const consumer = ottla.consumer({ group: "audit", topics: ["orders"], offsetReset: "earliest", autoCommit: false });
    const reading = (async () => {
      for await (const _ of consumer);
    })();
    const message = () => cluster.caughtUp("audit", { timeoutMs: 50 }).catch(String);
    await expect.poll(message).toMatch(/group audit has fetched partition 0 of orders up to offset \d+, but has committed/);
    await consumer.close();
    await reading;
  });

  test("a timeout names the groups that do exist", async () => {
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
    await ottla.admin().commitGroupOffsets("shop-server", [{ topic: "orders", partition: 0, offset: 0 }]);
    for (const wait of ["ready", "caughtUp"] as const)
      await expect(cluster[wait]("shop", { timeoutMs: 50 })).rejects.toThrow("Existing groups: shop-server (NestJS");
  });

  test.fails("a test fails if no request meets its fault", () => cluster.answer("OffsetCommit", "REBALANCE_IN_PROGRESS"));

  test("a test passes if no request meets an optional fault", () =>
    cluster.answer("OffsetCommit", "REBALANCE_IN_PROGRESS", { optional: true }));

  test("when received() times out, the error shows the records that did arrive and the other topics", async () => {
    await cluster.send("orders", { key: "ann", value: "tea" });
    await cluster.send("orders-failed", { value: "coffee" });
    await expect(cluster.received("orders", 2, { timeoutMs: 300 })).rejects.toThrow(
      /^orders has 1 of 2 records after 0.3 s:\n {2}partition 0, offset \d+: ann tea\n; orders-failed has 1$/,
    );
    await expect(cluster.received("payments", 1, { timeoutMs: 100 })).rejects.toThrow(
      "There is no topic payments after 0.1 s; existing topics: invoices, orders, orders-failed",
    );
  });

  test("clients that speak gRPC meet the same faults", async () => {
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap, clientId: "shop" });
    const producer = ottla.producer();
    await cluster.answer("Produce", "lost-answer", { topic: "orders", clientId: "shop" });
    await producer.send("orders", { value: "stored once, although sent twice" });
    await cluster.answer("Produce", "TOPIC_AUTHORIZATION_FAILED");
    await expect(producer.send("orders", { value: "refused" })).rejects.toThrow("A test has injected this error");
    await cluster.answer("Produce", { lateMs: 50 });
    await producer.send("orders", { value: "late" });
    expect((await cluster.received("orders", 2)).map(({ value }) => value)).toEqual(["stored once, although sent twice", "late"]);
  });

  test("when ready() or caughtUp() times out, the error says that nobody has joined the group or that it has committed nothing", async () => {
    await expect(cluster.ready("nobody", { timeoutMs: 100 })).rejects.toThrow(
      "The group nobody is not ready after 0.1 s: nobody has joined it",
    );
    await expect(cluster.caughtUp("nobody", { timeoutMs: 100 })).rejects.toThrow("The group nobody has committed nothing after 0.1 s");
  });

  test("a broker that was killed has its records when it starts again", async () => {
    await cluster.send("orders", { value: "tea" });
    const broker = cluster.broker(1);
    await broker.kill();
    await expect(cluster.send("orders", { value: "coffee" }, { timeoutMs: 200 })).rejects.toThrow("refuses connections");
    await broker.start();
    expect(await cluster.received("orders", 1)).toMatchObject([{ value: "tea" }]);
  });

  test("a service whose test has set its date to next year writes records", async () => {
    const producer = new Kafka({ brokers: cluster.kafkaBootstrap, logLevel: logLevel.NOTHING, retry: { retries: 0 } }).producer();
    await producer.connect();
    const timestamp = Date.now() + 365 * 24 * 60 * 60_000;
    await producer.send({ topic: "orders", messages: [{ value: "tea", timestamp: String(timestamp) }] });
    await producer.disconnect();
    expect(await cluster.received("orders", 1)).toMatchObject([{ value: "tea" }]);
  });

  test("passTime makes retention delete records that are older than seven days, and keeps newer ones", async () => {
    await cluster.send("orders", { value: "old" });
    await cluster.passTime("4d");
    await cluster.send("orders", { value: "new" });
    expect(await cluster.received("orders")).toHaveLength(2);
    await cluster.passTime("4d");
    expect(await cluster.received("orders")).toMatchObject([{ value: "new" }]);
  });

  test("passTime keeps the jobs of a share group that has subscribed and never fetched", async () => {
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
    const initialConfigs = [{ name: "share.auto.offset.reset", value: "earliest" }];
    for (const memberEpoch of [0, -1]) {
      const value = { group: "subscribers", memberId: "member", memberEpoch, rack: "", topics: ["orders"], initialConfigs };
      await ottla.context.cluster.call("shareHeartbeat", { case: "shareHeartbeat", value }, {});
    }
    await cluster.send("orders", { value: "job" });
    await cluster.passTime("8d");
    expect(await cluster.received("orders")).toMatchObject([{ value: "job" }]);
  });

  test("passTime keeps the jobs that a share group has not finished", async () => {
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
    const [topic] = await ottla.admin().describeTopics(["orders"]);
    const starts = (topic?.partitions ?? []).map(({ partition }) => ({ topic: "orders", partition, offset: 0 }));
    await ottla.admin().resetShareGroup("workers", starts);
    await cluster.send("orders", { value: "job" });
    await cluster.passTime("8d");
    expect(await cluster.received("orders")).toMatchObject([{ value: "job" }]);
  });
});

test("a service has the rights of its user, and no others", async () => {
  await using cluster = await startCluster({ topics: ["orders", "invoices"], users: { shop: { write: ["orders"] } } });
  const { user, password, ca } = cluster.login("shop");
  const options = { brokers: cluster.kafkaBootstrap, ssl: { ca: [ca] }, logLevel: logLevel.NOTHING, retry: { retries: 0 } };
  const producerOf = (given: string): Producer =>
    new Kafka({ ...options, sasl: { mechanism: "plain", username: user, password: given } }).producer();
  const producer = producerOf(password);
  await producer.connect();
  await producer.send({ topic: "orders", messages: [{ value: "tea" }] });
  await expect(producer.send({ topic: "invoices", messages: [{ value: "paid" }] })).rejects.toThrow("Not authorized to access topics");
  await producer.disconnect();
  expect(await cluster.received("orders", 1)).toMatchObject([{ value: "tea" }]);
  await expect(producerOf("guessed").connect()).rejects.toThrow("authentication failed");
  expect(() => cluster.login("nobody")).toThrow("The cluster has no user nobody");
});

test("what is wrong with the options is said at once", async () => {
  await expect(async () => startCluster({ brokers: 10 })).rejects.toThrow(
    "Cannot start a cluster with brokers: 10; the number must be from 1 to 9",
  );
  await expect(async () => startCluster({ broker: 1 } as object)).rejects.toThrow("A test cluster has no option broker");
  await using cluster = await startCluster();
  expect(() => cluster.passTime("8 days")).toThrow('"8 days" is not a duration');
  await expect(cluster.passTime("5m")).resolves.toBeUndefined();
  await expect(cluster.answer("Prodcue", "never")).rejects.toThrow('Kafka has no API "Prodcue"; its APIs are Produce, Fetch');
});

test("settings that a broker refuses are named", async () => {
  await expect(startCluster({ settings: { "num.partitions": 0 } })).rejects.toThrow("num.partitions");
});
