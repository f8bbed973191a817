import { expect, test } from "vitest";
import { ScriptedKafka } from "../testing/scripted-kafka.test.kit.ts";

test("a send on a connection that died in silence is repeated on a new one within seconds", async () => {
  await using server = await ScriptedKafka.start();
  server.acceptRecords();
  const producer = server.client().producer();
  await server.run(producer.send("orders", { value: "before" }));
  for (const connection of server.connections) server.deadConnections.add(connection);
  await expect(server.host.clock.run(producer.send("orders", { value: "after" }), 11_000)).resolves.toMatchObject({ topic: "orders" });
});

test.each([
  ["replaces an idle connection that died in silence", true],
  ["keeps an idle connection that works", false],
])("a producer without idempotence %s", async (_, isDead) => {
  await using server = await ScriptedKafka.start();
  server.acceptRecords();
  const producer = server.client().producer({ idempotent: false });
  await server.run(producer.send("orders", { value: "before" }));
  await server.host.clock.advance(30_000);
  const before = server.connections.length;
  if (isDead) for (const connection of server.connections) server.deadConnections.add(connection);
  await expect(server.host.clock.run(producer.send("orders", { value: "after" }), 6_000)).resolves.toMatchObject({ topic: "orders" });
  expect(server.connections.length > before).toBe(isDead);
});

test("a connection keeps its batches with acks: 0 while the broker reads nothing", async () => {
  await using server = await ScriptedKafka.start();
  server.acceptRecords();
  const producer = server.client().producer({ acks: 0 });
  await server.run(producer.send("orders", { value: "a" }));
  for (const connection of server.connections) server.deadConnections.add(connection);
  for (const value of "bc") {
    await server.run(producer.send("orders", { value }));
    await server.host.clock.advance(7_000);
  }
  expect(JSON.stringify(server.logged)).not.toContain("may be lost");
});
