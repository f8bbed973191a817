import { kafka } from "@ottla/protocol";
import { expect, test } from "vitest";
import { Ottla } from "../../ottla.ts";
import { ScriptedKafka } from "../../testing/scripted-kafka.test.kit.ts";

test("a cluster that is a round trip of 700 ms away is detected and used without a warning", async () => {
  await using server = await ScriptedKafka.start();
  server.mechanisms = ["OAUTHBEARER"];
  for (const { network } of [server.host, server.broker]) network.setFault({ delayMs: 350 });
  const ottla = server.client({ bootstrap: "kafka:9092", token: "abc" });
  server.logged.length = 0;
  await server.run(ottla.connect());
  expect(server.askedMs).toHaveLength(1);
  expect(server.logged).toEqual([]);
});

test("detection goes on past a dead address and a silent one", async () => {
  await using server = await ScriptedKafka.start();
  server.host.network.setFault({ stalled: true }, "silent");
  await server.run(server.client({ bootstrap: "dead:9092,silent:9092,kafka:9092" }).connect({ timeoutMs: 2_000 }));
});

test("a frozen address is reported without naming a protocol", async () => {
  await using server = await ScriptedKafka.start();
  const ottla = server.client({ bootstrap: "kafka:9092" });
  const { network } = server.host;
  const dialFramed = network.dialFramed.bind(network);
  network.dialFramed = async (...args) => {
    const connection = await dialFramed(...args);
    const { frames, traffic, closed } = connection;
    return { frames, traffic, closed, close: () => connection.close(), send: () => Promise.resolve() };
  };
  await expect(server.run(ottla.connect({ timeoutMs: 5_000 }))).rejects.toThrow("it accepts connections, but did not answer in time");
});

test("connections that break before the first response are not taken for a listener with TLS", async () => {
  await using server = await ScriptedKafka.start();
  server.closesNext = 7;
  await server.run(server.client({ protocol: "kafka" }).connect());
});

test("with the protocol kafka, a host without a port means 9092", async () => {
  await using server = await ScriptedKafka.start();
  await server.run(server.client({ bootstrap: "kafka", protocol: "kafka" }).connect());
});

test("a host without dialFramed speaks gRPC, and rejects the protocol kafka", async () => {
  await using server = await ScriptedKafka.start();
  Object.assign(server.host.network, { dialFramed: undefined });
  expect(await server.run(server.client().protocol())).toBe("grpc");
  expect(() => server.client({ protocol: "kafka" })).toThrow("its network has no method dialFramed");
});

test("a host that redirects only dial speaks gRPC, without a detection that would bypass it", async () => {
  await using server = await ScriptedKafka.start();
  const { network } = server.host;
  const dial = network.dial.bind(network);
  network.dial = (peer, ...rest) => dial({ ...peer, host: "elsewhere" }, ...rest);
  expect(await server.run(server.client().protocol())).toBe("grpc");
  expect(server.connections).toEqual([]);
});

test("a throttled client waits, and the wait is no timeout", async () => {
  await using server = await ScriptedKafka.start();
  const ottla = server.client();
  server.throttleTimeMs = 12_000;
  await server.run(ottla.connect());
  const connections = server.connections.length;
  await server.run(ottla.connect());
  const [first = 0, ...later] = server.askedMs;
  expect(later.map((atMs) => atMs - first)).toEqual([12_000]);
  expect(server.connections).toHaveLength(connections);
  expect(server.logged).toEqual(["a broker throttles this client, which exceeds its quota"]);
});

test("a connection that the broker has closed while it was idle is reopened without a warning", async () => {
  await using server = await ScriptedKafka.start();
  const ottla = server.client();
  await server.run(ottla.connect());
  for (const connection of server.connections) connection.close();
  await server.host.clock.advance(10_000);
  await server.run(ottla.connect());
  expect(server.logged).toEqual([]);
});

test("a connection is not used again when the broker may be about to close it", async () => {
  await using server = await ScriptedKafka.start();
  const ottla = server.client({ protocol: "kafka" });
  await server.run(ottla.connect());
  await server.host.clock.advance(599_999);
  await server.run(ottla.connect());
  expect(server.connections).toHaveLength(2);
  expect(server.logged).toEqual([]);
});

test.each([400, 2_000])("sessions of %i ms are renewed under load and after a pause, on one connection", async (lifetimeMs) => {
  await using server = await ScriptedKafka.start();
  Object.assign(server, { mechanisms: ["OAUTHBEARER"], sessionLifetimeMs: lifetimeMs });
  for (const { network } of [server.host, server.broker]) network.setFault({ delayMs: 20 });
  let tokens = 0;
  const ottla = server.client({ protocol: "kafka", token: () => `t${++tokens}`, saslExtensions: { logicalCluster: "lkc-1" } });
  const calls: Promise<void>[] = [];
  for (let call = 0; call < 200; call++) {
    calls.push(ottla.connect());
    await server.host.clock.advance(call === 100 ? 60_000 : 30);
  }
  await server.run(Promise.all(calls));
  expect([server.askedMs.length, server.connections.length, server.violations]).toEqual([200, 1, 0]);
  expect(server.saslMessages.length).toBeGreaterThan(3);
  expect(server.saslMessages.at(-1)).toBe(`n,,\x01auth=Bearer t${tokens}\x01logicalCluster=lkc-1\x01\x01`);
});

test("requests go on while the token function fails and the session is still valid", async () => {
  await using server = await ScriptedKafka.start();
  Object.assign(server, { mechanisms: ["OAUTHBEARER"], sessionLifetimeMs: 100_000 });
  let calls = 0;
  const ottla = server.client({ protocol: "kafka", token: () => (++calls === 2 ? Promise.reject(new Error("down")) : `t${calls}`) });
  for (const waitMs of [0, 85_000, 10_000, 20_000]) {
    await server.host.clock.advance(waitMs);
    await server.run(ottla.connect());
  }
  expect([server.connections.length, server.violations, server.saslMessages.length]).toEqual([1, 0, 2]);
  expect(server.logged).toContain("cannot get a new token; using the previous one meanwhile");
});

test("the temporary refusals of Amazon MSK are retried, and others are not", async () => {
  await using server = await ScriptedKafka.start();
  server.mechanisms = ["OAUTHBEARER"];
  server.saslRefusals.push("[1f]: Too many connects", "[2e]: Session too short");
  await server.run(server.client({ token: "t" }).connect());
  server.saslRefusals.push("[3d]: Access denied");
  await expect(server.run(server.client({ token: "t" }).connect())).rejects.toThrow("refuses the token: [3d]: Access denied");
});

test("PLAIN without TLS is used only on request", async () => {
  await using server = await ScriptedKafka.start();
  server.mechanisms = ["PLAIN"];
  const login = { user: "ann", password: "secret" };
  await expect(server.run(server.client(login).connect())).rejects.toThrow(/only PLAIN\. .* set saslMechanism: "PLAIN"/);
  expect(server.saslMessages).toEqual([]);
  await server.run(server.client({ ...login, saslMechanism: "PLAIN" }).connect());
  await server.run(server.client({ ...login, tls: true }).connect());
  expect(server.saslMessages).toEqual(["\0ann\0secret", "\0ann\0secret"]);
});

test.each([
  ["r=NONCEx,s=c2FsdA==,i=4096", "does not prove that it knows the password"],
  ["r=NONCEx,s=c2FsdA==,i=1", "asks for 1 iterations of SCRAM-SHA-256; 4096 to 1000000 are allowed"],
  ["r=NONCEx,s=c2FsdA==,i=4000000000", "asks for 4000000000 iterations"],
  ["r=other,s=c2FsdA==,i=4096", "sends an invalid SCRAM-SHA-256 challenge"],
])("a broker with the SCRAM challenge %s and no password is refused", async (challenge, text) => {
  await using server = await ScriptedKafka.start();
  server.mechanisms = ["SCRAM-SHA-256", "PLAIN"];
  server.answerSasl = (message) => (message.startsWith("n,,") ? challenge.replace("NONCE", message.split("r=")[1] ?? "") : "v=AAAA");
  const connected = server.run(server.client({ user: "ann", password: "secret", tls: true }).connect());
  await expect(connected).rejects.toMatchObject({ error: "SASL_AUTHENTICATION_FAILED", message: expect.stringContaining(text) });
  expect(server.saslMessages.join()).not.toContain("secret");
});

test("connecting to a broker that is too old, or to a controller's listener, fails with an error that says which", async () => {
  await using server = await ScriptedKafka.start();
  const all = server.apiKeys;
  server.apiKeys = all.map((api) => ({ ...api, maxVersion: Math.min(api.maxVersion, 5) }));
  await expect(server.run(server.client().connect())).rejects.toThrow("kafka:9092 is too old for this client, which supports Kafka 3.6");
  server.apiKeys = all.filter(({ apiKey }) => apiKey !== kafka.apis.produce.key);
  await expect(server.run(server.client().connect())).rejects.toThrow("kafka:9092 is the listener of a Kafka controller");
});

test("an address that now leads to another cluster is rejected", async () => {
  await using server = await ScriptedKafka.start();
  const ottla = server.client();
  await server.run(ottla.connect());
  server.clusterId = "two";
  server.host.network.reset();
  await expect(server.run(ottla.connect())).rejects.toThrow("belongs to cluster two");
});

test("a malformed response does not stop later calls", async () => {
  await using server = await ScriptedKafka.start();
  const ottla = server.client();
  server.garbage = new Uint8Array([0, 0, 0, 0, 0, 0x7f]);
  await server.run(ottla.connect());
  expect(server.askedMs).toHaveLength(2);
});

test("a broker that advertises an unreachable address is reported, although the bootstrap address works", async () => {
  await using server = await ScriptedKafka.start();
  server.advertisedHost = "inside-docker";
  server
    .client()
    .consumer({ assign: ["orders"] })
    .run({ eachRecord() {} })
    .catch(() => {});
  await server.host.clock.advance(20_000);
  expect(server.logged.filter((line) => line.includes("bootstrap"))).toEqual([
    expect.stringMatching(/^only the bootstrap address answers: Cannot connect to broker 1 \(inside-docker:9092\).*advertised\.listeners/),
  ]);
});

test.each([
  [{ saslMechanism: "GSSAPI", user: "a", password: "b" }, 'Cannot use saslMechanism: "GSSAPI": it must be one of "PLAIN"'],
  [{ saslMechanism: "PLAIN", token: "t" }, 'Cannot use saslMechanism: "PLAIN" without user and password'],
  [{ saslMechanism: "OAUTHBEARER" }, 'Cannot use saslMechanism: "OAUTHBEARER" without token'],
  [{ saslExtensions: { a: "b" } }, "Cannot use saslExtensions without token"],
  [{ saslExtensions: { auth: "b" }, token: "t" }, 'the name "auth" must be letters, and not "auth"'],
  [{ saslExtensions: { a: "b\x01" }, token: "t" }, "Cannot use saslExtensions.a: it must be a string of printable ASCII"],
  [{ saslExtensions: { a: "b" }, token: "t", protocol: "grpc" }, 'Cannot use saslExtensions with protocol: "grpc"'],
])("the options %j are rejected", (options, text) => {
  expect(() => new Ottla({ bootstrap: "kafka:9092", ...(options as object) })).toThrow(text);
});
