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
