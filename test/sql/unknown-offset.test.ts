import { PGlite } from "@electric-sql/pglite";
import { createOutbox, fromPGlite } from "@ottla/sql";
import { expect, test } from "vitest";
import { ImitatedKafka } from "../cluster/kafka-transport.test.kit.ts";

test("a relay whose first record is acknowledged without an offset takes over again, and does not stop with CLUSTER_BEHIND", async () => {
  await using kafka = await ImitatedKafka.start("kafka-3.9");
  await using pglite = await PGlite.create();
  const database = fromPGlite(pglite);
  await database.createTables();
  const topic = await kafka.createTopic();
  const outbox = createOutbox(kafka.client, database);
  async function relay(value: string, expected: readonly string[]): Promise<void> {
    await database.transaction((tx) => outbox.send(tx, topic, { value }));
    const stop = new AbortController();
    await Promise.all([outbox.run({ signal: stop.signal }), kafka.expectValues(topic, expected).finally(() => stop.abort())]);
  }
  await relay("first", ["first"]);
  kafka.inject("Produce", { kind: "error", error: "DUPLICATE_SEQUENCE_NUMBER" });
  await relay("second", ["first", "second"]);
  expect(await kafka.values(topic)).toEqual(["first", "second"]);
});
