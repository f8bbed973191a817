import { Ottla } from "@ottla/client";
import { type Logger, silentLogger } from "@ottla/runtime";
import { BrokerCluster } from "@ottla/testbed";
import { expect, test } from "vitest";

test("a client that bootstraps at localhost logs no warning while brokers name each other by 127.0.0.1", async () => {
  await using cluster = await BrokerCluster.start(3, {});
  await cluster.ottla.admin().createTopic({ name: "orders", partitions: 3 });
  const warnings: string[] = [];
  const note = (fields: object, text: string): void => void warnings.push(`${text} ${JSON.stringify(fields)}`);
  const logger: Logger = { ...silentLogger, warn: note, error: note, child: () => logger };
  const bootstrap = cluster.bootstrap.join().replaceAll("127.0.0.1", "localhost");
  await using ottla = new Ottla({ bootstrap, logger, metadataMaxAgeMs: 100 });
  await using consumer = ottla.consumer({ assign: ["orders"], offsetReset: "earliest" });
  const producer = ottla.producer();
  const { metadata } = ottla.context.cluster;
  let sent = 0;
  await producer.send("orders", { value: "tea" });
  for await (const _ of consumer) {
    if (++sent === 6) break;
    // Each refresh goes to another broker, which calls itself localhost and the other brokers 127.0.0.1.
    const connection = ottla.context.cluster.connection(1 + (sent % 3));
    if (connection !== undefined) connection.demotion = sent;
    await metadata.refresh();
    await producer.send("orders", { value: "tea", partition: sent % 3 });
  }
  expect(warnings).toEqual([]);
});
