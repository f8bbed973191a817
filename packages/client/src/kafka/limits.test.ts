import { errors, kafka } from "@ottla/protocol";
import { expect, test } from "vitest";
import { ScriptedKafka } from "../testing/scripted-kafka.test.kit.ts";

const { createTopics, findCoordinator, heartbeat, joinGroup, leaveGroup, metadata } = kafka.apis;

test("concurrent admin calls share a few connections, and each is sent once although it waits for longer than an attempt", async () => {
  await using server = await ScriptedKafka.start();
  let requests = 0;
  const topics = [{ name: "orders", errorCode: 0, errorMessage: null }];
  server.on(createTopics, () => (requests++, { topics }), 2_000);
  const admin = server.client().admin();
  await server.run(Promise.all(Array.from({ length: 64 }, () => admin.createTopic({ name: "orders" }))));
  expect(requests).toBe(64);
  expect(server.connections.length).toBeLessThanOrEqual(12);
});

test("a client closes the connections that only its busiest moment has needed", async () => {
  await using server = await ScriptedKafka.start();
  server.on(createTopics, () => ({ topics: [{ name: "orders", errorCode: 0, errorMessage: null }] }), 100);
  const admin = server.client().admin();
  const create = (): Promise<unknown> => admin.createTopic({ name: "orders" });
  const countOpen = async (): Promise<number> => {
    let open = server.connections.length;
    for (const { closed } of server.connections) void closed.then(() => open--);
    await server.host.clock.advance(100);
    return open;
  };
  await server.run(create());
  const usual = await countOpen();
  await server.run(Promise.all(Array.from({ length: 8 }, create)));
  expect(await countOpen()).toBeGreaterThan(usual + 4);
  for (let call = 0; call < 4; call++) {
    await server.host.clock.advance(20_000);
    await server.run(create());
  }
  expect(await countOpen()).toBeLessThanOrEqual(usual);
});

test.each([
  ["OAUTHBEARER", { token: "s3cret" }],
  ["OAUTHBEARER", { token: "a.s3cret$&.b" }],
  ["PLAIN", { user: "ann", password: "s3cret", tls: true }],
])("a refusal of %s that repeats the credentials %j is reported without them", async (mechanism, login) => {
  await using server = await ScriptedKafka.start();
  server.mechanisms = [mechanism];
  server.saslRefusals.push(`cannot parse \0${"token" in login ? login.token : login.password}\x01`);
  await expect(server.run(server.client(login).connect())).rejects.toThrow(/cannot parse \\u0000\[hidden\]\\u0001$/);
});

test("a member pauses between its attempts if the coordinator keeps asking for a member id", async () => {
  await using server = await ScriptedKafka.start();
  const coordinator = { nodeId: 1, host: "kafka", port: 9092, errorCode: 0, errorMessage: null };
  const errorCode = errors.MEMBER_ID_REQUIRED.code;
  let joins = 0;
  server.on(findCoordinator, () => ({ ...coordinator, coordinators: [{ key: "billing", ...coordinator }] }));
  server.on(joinGroup, () => (joins++, { errorCode, generationId: -1, protocolName: "", leader: "", memberId: "m", members: [] }), 1);
  server.on(heartbeat, () => ({ errorCode: errors.REBALANCE_IN_PROGRESS.code }));
  server.on(leaveGroup, () => ({ errorCode: 0, members: [] }));
  const consumer = server.client().consumer({ group: "billing", topics: ["orders"], groupProtocol: "classic" });
  consumer.run({ eachRecord() {} }).catch(() => {});
  await server.host.clock.advance(3_000);
  expect(joins).toBeGreaterThan(2);
  expect(joins).toBeLessThan(30);
});

test("a call ends at its timeout although the broker throttles the client for longer", async () => {
  await using server = await ScriptedKafka.start();
  const ottla = server.client();
  server.throttleTimeMs = 50_000;
  await server.run(ottla.connect());
  await expect(server.host.clock.run(ottla.connect({ timeoutMs: 5_000 }), 6_000)).rejects.toThrow("exceeds its quota");
});

test("after REBOOTSTRAP_REQUIRED the client asks its bootstrap address, on a new connection", async () => {
  await using server = await ScriptedKafka.start();
  await server.listenAlsoAt(9093);
  const ottla = server.client({ bootstrap: "kafka:9093" });
  // The client gets to know broker 1, and prefers it from then on.
  server.acceptRecords();
  await server.run(ottla.producer().send("orders", { value: "a" }));
  const known = server.connections.length;
  const brokers = [{ nodeId: 1, host: "kafka", port: 9092 }];
  server.on(metadata, () => {
    const isRedialled = server.connections.slice(known).some(({ local }) => local.port === 9093);
    return { brokers, clusterId: "one", controllerId: 1, topics: [], errorCode: isRedialled ? 0 : errors.REBOOTSTRAP_REQUIRED.code };
  });
  await server.run(ottla.connect());
});
