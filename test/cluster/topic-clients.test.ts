import { Ottla } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { recentClientLines, topicClientsCaveats } from "@ottla/protocol";
import { expect, test } from "vitest";
import { BOOTSTRAP, cluster } from "./three-nodes.test.kit.ts";

const slow = { tags: "slow" } as const;
const addresses = { grpc: BOOTSTRAP, kafka: ["node-1:9092", "node-2:9092", "node-3:9092"] };

async function start(protocol: "grpc" | "kafka") {
  const nodes = await cluster();
  const { clock, program } = nodes;
  const opened: Ottla[] = [];
  const client = (clientId: string): Ottla => {
    const ottla = new Ottla({ bootstrap: addresses[protocol], protocol, clientId, host: program, logger: silentLogger });
    opened.push(ottla);
    return ottla;
  };
  const admin = client("admin").admin();
  await clock.run(admin.createTopic({ name: "orders", partitions: 3 }));
  return {
    ...nodes,
    client,
    list: (topic = "orders") => clock.run(admin.describeTopicClients(topic)),
    async [Symbol.asyncDispose]() {
      await clock.run(Promise.all(opened.map((ottla) => ottla.close())));
      await nodes[Symbol.asyncDispose]();
    },
  };
}

test.each(["grpc", "kafka"] as const)(
  "over %s, each client is listed once for all brokers, with its group and rate",
  slow,
  async (protocol) => {
    await using at = await start(protocol);
    const consumer = at.client("billing-1").consumer({ group: "billing", topics: ["orders"] });
    void consumer.run({ eachRecord() {} });
    await at.clock.run(at.ottla.admin().commitGroupOffsets("nightly", [{ topic: "orders", partition: 0, offset: 0 }]));
    const producer = at.client("shop").producer();
    const records = [0, 1, 2].map((partition) => ({ partition, value: "x" }));
    for (let second = 0; second < 40; second++, await at.clock.advance(1000)) await at.clock.run(producer.sendAll("orders", records));
    const busy = await at.list();
    expect(busy).toMatchObject({ missingBrokers: [], omittedMs: null, lacksGroups: false });
    expect(busy.clients).toMatchObject([
      { role: "reader", clientId: "billing-1", groups: ["billing"], recordsPerSecond: expect.closeTo(3, 0) },
      { role: "writer", clientId: "shop", groups: [], recordsPerSecond: expect.closeTo(3, 0) },
      { role: "reader", clientId: null, groups: ["nightly"] },
    ]);

    // A consumer that waits on a quiet topic is still a reader.
    await at.clock.advance(70_000);
    const [reader, writer] = (await at.list()).clients;
    expect(reader).toMatchObject({ clientId: "billing-1", recordsPerSecond: 0 });
    expect(Number(reader?.lastSeenMs) - Number(writer?.lastSeenMs)).toBeGreaterThan(60_000);
  },
);

test.each(["grpc", "kafka"] as const)(
  "over %s, a broker that is down or has restarted limits what the list claims",
  slow,
  async (protocol) => {
    await using at = await start(protocol);
    await at.clock.run(at.stop(3));
    expect(topicClientsCaveats(await at.list(), String)).toContainEqual(expect.stringContaining("incomplete: broker 3"));
    const stoppedMs = at.clock.wallMs();
    await at.clock.run(at.start(3));
    await at.clock.advance(5000);
    const found = await at.list();
    expect(found.sinceMs).toBeGreaterThanOrEqual(Math.floor(stoppedMs));
    expect(topicClientsCaveats(found, String)).toEqual([expect.stringContaining(`No client was seen since ${found.sinceMs}`)]);
  },
);

test("a worker is listed with its share group, and the broker as the writer of its dead letters", slow, async () => {
  await using at = await start("grpc");
  await at.clock.run(at.ottla.admin().createTopic({ name: "dlq.mail", configs: { "errors.deadletterqueue.group.enable": "true" } }));
  await at.clock.run(at.ottla.admin().alterGroupConfigs("mail", { "errors.deadletterqueue.topic.name": "dlq.mail" }));
  const worker = at.client("mailer").consumer({ shareGroup: "mail", topics: ["orders"] });
  void worker.run({ eachRecord: () => Promise.reject(new Error("bounced")), retry: { attempts: 1 }, deadLetterTopic: false });
  await at.clock.advance(5000);
  expect((await at.list()).clients).toMatchObject([{ role: "reader", clientId: "mailer", groups: ["mail"] }]);
  await at.clock.run(at.ottla.producer().send("orders", { value: "x" }));
  await at.clock.advance(10_000);
  expect((await at.list("dlq.mail")).clients).toMatchObject([{ role: "writer", clientId: "ottla-dead-letters" }]);
});

test("a confirmation escapes the names that users have chosen", slow, async () => {
  await using at = await start("grpc");
  await at.clock.run(at.ottla.producer().send("orders", { value: "x" }));
  const found = await at.list();
  const clients = found.clients.map((client) => ({ ...client, clientId: "a\u001b[2J\nb" }));
  expect(recentClientLines({ ...found, clients }, String)).toEqual([expect.stringMatching(/^writer a[ -~]+b at [ -~]+$/)]);
});
