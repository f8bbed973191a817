import { kafka } from "@ottla/protocol";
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

/** Makes the broker at this port the coordinator of group "billing", which has no offsets. */
function coordinateAt(server: ScriptedKafka, nodeId: number, port: number): void {
  const coordinator = { nodeId, host: "kafka", port, errorCode: 0, errorMessage: null };
  server.on(kafka.apis.findCoordinator, () => ({ ...coordinator, coordinators: [{ key: "billing", ...coordinator }] }));
  server.on(kafka.apis.offsetFetch, () => ({ errorCode: 0, topics: [], groups: [{ groupId: "billing", errorCode: 0, topics: [] }] }));
}

test("callers that stop waiting before their requests time out still find the successor of a silent coordinator", async () => {
  await using server = await ScriptedKafka.start();
  const { clock } = server.host;
  await server.listenAlsoAt(9094);
  coordinateAt(server, 2, 9094);
  const admin = server.client().admin();
  await server.run(admin.fetchGroupOffsets("billing"));
  // The last connection is the one to the coordinator.
  for (const connection of server.connections.slice(-1)) server.deadConnections.add(connection);
  coordinateAt(server, 1, 9092);

  const outcomes: Promise<string>[] = [];
  for (let call = 0; call < 8; call++) {
    const caller = new AbortController();
    clock.after(4_500, () => caller.abort());
    const offsets = admin.fetchGroupOffsets("billing", [], { signal: caller.signal });
    outcomes.push(
      offsets.then(
        () => "answered",
        () => "failed",
      ),
    );
    await clock.advance(1_000);
  }
  expect((await server.run(Promise.all(outcomes))).at(-1)).toBe("answered");
});

test("the search for a coordinator on a connection that died in silence leaves time for another attempt", async () => {
  await using server = await ScriptedKafka.start();
  coordinateAt(server, 1, 9092);
  const ottla = server.client();
  await server.run(ottla.connect());
  for (const connection of server.connections) server.deadConnections.add(connection);
  await expect(server.run(ottla.admin().fetchGroupOffsets("billing", [], { timeoutMs: 9_000 }))).resolves.toEqual([]);
});
