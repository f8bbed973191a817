import { delay, type DeriveKey, memoryHost } from "@ottla/host";
import { errors, kafka } from "@ottla/protocol";
import { Secret } from "@ottla/settings";
import { expect, test } from "vitest";
import { type BrokerRig, type BrokerRigOptions, startBroker } from "../../broker.test.kit.ts";
import { credentialsOf, ScramClient } from "../../authentication/authentication.test.kit.ts";
import { KafkaClient } from "./apis/kafka-client.test.kit.ts";
import { recordingLogger, Wire, withSize } from "./wire.test.kit.ts";

const { apiVersions, metadata, saslHandshake, saslAuthenticate } = kafka.apis;
const who = { clientSoftwareName: "test", clientSoftwareVersion: "1" };
const everything = { topics: null, allowAutoTopicCreation: false };

/** A broker whose clients must authenticate, with the user alice, whose password is "pencil". */
async function securedBroker(options: BrokerRigOptions = {}): Promise<BrokerRig> {
  const listeners = [{ name: "SASL_PLAINTEXT", host: "localhost", port: 0 }];
  const saslInitialUsers = new Secret("alice=pencil");
  const rig = await startBroker({ ...options, config: { listeners, saslInitialUsers, ...options.config } });
  for (const value of await credentialsOf("alice", "pencil")) rig.controller.commit({ case: "credential", value });
  await rig.host.clock.advance(50);
  return rig;
}

function plain(user: string, password: string): Buffer {
  return Buffer.from(`\0${user}\0${password}`);
}

async function authenticateAs(client: KafkaClient, authBytes: Uint8Array, mechanism = "PLAIN") {
  expect(await client.ask(saslHandshake, 1, { mechanism })).toMatchObject({ errorCode: 0 });
  return client.ask(saslAuthenticate, 2, { authBytes });
}

test("a client is served once it has authenticated with PLAIN", async () => {
  const rig = await securedBroker();
  const client = await KafkaClient.connect(rig);
  await client.ask(apiVersions, 3, who);
  expect(await authenticateAs(client, plain("alice", "pencil"))).toMatchObject({ errorCode: 0, sessionLifetimeMs: 0 });
  expect((await client.ask(metadata, 9, everything)).brokers).toHaveLength(1);
});

test.each([1, 2] as const)("a client authenticates with SCRAM, mechanism %i", async (id) => {
  const client = await KafkaClient.connect(await securedBroker());
  const scram = new ScramClient(id, "alice", "pencil");
  const { authBytes } = await authenticateAs(client, scram.first, id === 1 ? "SCRAM-SHA-256" : "SCRAM-SHA-512");
  const { message, expected } = await scram.last(authBytes);
  const last = await client.ask(saslAuthenticate, 2, { authBytes: message });
  expect(last).toMatchObject({ errorCode: 0 });
  expect(Buffer.from(last.authBytes).toString()).toBe(expected);
  await client.ask(metadata, 9, everything);
});

test("after a handshake of version 0 tokens come without a header", async () => {
  const rig = await securedBroker();
  const wire = await Wire.open(rig, { reads: false });
  await wire.ask(saslHandshake, 0, { mechanism: "PLAIN" }, 1);
  await wire.send(withSize(plain("alice", "pencil")));
  await wire.ask(metadata, 9, everything, 2);
  const received = await wire.bytes(300);
  // The handshake's answer, an empty token, then the metadata.
  const second = 4 + received.readInt32BE(0);
  expect(received.readInt32BE(second)).toBe(0);
  expect(received.readInt32BE(second + 8)).toBe(2);
});

test("a wrong password and an unknown user are answered alike, then the connection ends, and the log says what helps", async () => {
  const { logger, logged } = recordingLogger();
  const rig = await securedBroker({ logger });
  const answers = [];
  for (const token of [plain("alice", "pen"), plain("bob", "pencil")]) {
    const client = await KafkaClient.connect(rig);
    answers.push(await authenticateAs(client, token));
    await client.closed();
  }
  expect(answers[0]).toMatchObject({ errorCode: errors.SASL_AUTHENTICATION_FAILED.code, errorMessage: expect.stringContaining("PLAIN") });
  expect(answers[1]).toEqual(answers[0]);
  expect(logged).toEqual([
    expect.stringContaining('the password of user "alice" is wrong; change it with: ottla user set'),
    expect.stringContaining('there is no user "bob"; add one with: ottla user set'),
  ]);
  const failed = rig.broker.samples().find(({ name }) => name === "kafka_server_socketservermetrics_failed_authentication_total");
  expect(failed?.values).toEqual([{ labels: { listener: "SASL_PLAINTEXT", mechanism: "PLAIN" }, value: 2 }]);
});

test("a mechanism that is not enabled is answered with those that are", async () => {
  const rig = await securedBroker({ config: { saslEnabledMechanisms: ["SCRAM-SHA-512"] } });
  const client = await KafkaClient.connect(rig);
  expect(await client.ask(saslHandshake, 1, { mechanism: "PLAIN" })).toEqual({
    errorCode: errors.UNSUPPORTED_SASL_MECHANISM.code,
    mechanisms: ["SCRAM-SHA-512"],
  });
  await client.closed();
});

test("a request before authentication closes the connection, and the log names the client setting to fix", async () => {
  const { logger, logged } = recordingLogger();
  const client = await KafkaClient.connect(await securedBroker({ logger }));
  await client.send(metadata, 9, everything);
  await client.closed();
  expect(logged).toEqual([expect.stringContaining("sends Metadata before it has authenticated; set the client's security.protocol")]);
});

test("before a client has authenticated a request may have 16 KiB, a token 512 KiB", async () => {
  const rig = await securedBroker();
  const large = await KafkaClient.connect(rig);
  await large.send(saslHandshake, 1, { mechanism: "x".repeat(16_400) });
  await large.closed();
  const token = await KafkaClient.connect(rig);
  expect(await authenticateAs(token, Buffer.alloc(524_200, "x"))).toMatchObject({ errorCode: errors.SASL_AUTHENTICATION_FAILED.code });
  const beyond = await KafkaClient.connect(rig);
  await beyond.ask(saslHandshake, 1, { mechanism: "PLAIN" });
  await beyond.send(saslAuthenticate, 2, { authBytes: Buffer.alloc(524_289) });
  await beyond.closed();
  const known = await KafkaClient.connect(rig);
  await authenticateAs(known, plain("alice", "pencil"));
  await known.ask(metadata, 9, { topics: [{ name: "x".repeat(20_000) }], allowAutoTopicCreation: false });
});

test("a client that does not authenticate is closed after 10 s", async () => {
  const rig = await securedBroker();
  const wire = await Wire.open(rig);
  await rig.host.clock.advance(9_900);
  expect(wire.ended).toBe(false);
  await rig.host.clock.advance(200);
  expect(wire.ended).toBe(true);
});

test("a distant client authenticates although its round trips take more than 10 s together", async () => {
  const rig = await securedBroker();
  const client = await KafkaClient.connect(rig);
  await rig.host.clock.advance(4000);
  await client.ask(apiVersions, 3, who);
  await rig.host.clock.advance(4000);
  await client.ask(saslHandshake, 1, { mechanism: "PLAIN" });
  await rig.host.clock.advance(4000);
  expect(await client.ask(saslAuthenticate, 2, { authBytes: plain("alice", "pencil") })).toMatchObject({ errorCode: 0 });
});

test("a client authenticates although its password waits for more than 10 s to be hashed", async () => {
  const fast = memoryHost();
  const deriveKey: DeriveKey = (...args) => delay(fast.clock, 15_000).then(() => fast.deriveKey(...args));
  const client = await KafkaClient.connect(await securedBroker({ host: { ...fast, deriveKey } }));
  expect(await authenticateAs(client, plain("alice", "pencil"))).toMatchObject({ errorCode: 0 });
});

test("a client that keeps sending ApiVersions instead of authenticating is closed", async () => {
  const rig = await securedBroker();
  const wire = await Wire.open(rig);
  for (let i = 0; i < 20 && !wire.ended; i++) {
    await wire.ask(apiVersions, 3, who, i);
    await rig.host.clock.advance(1000);
  }
  expect(wire.ended).toBe(true);
});

test("a client prolongs its session by authenticating again, as the same user only; otherwise it ends in time", async () => {
  const rig = await securedBroker({ config: { connectionsMaxReauthMs: 60_000 } });
  for (const value of await credentialsOf("bob", "brush")) rig.controller.commit({ case: "credential", value });
  const client = await KafkaClient.connect(rig);
  expect(await authenticateAs(client, plain("alice", "pencil"))).toMatchObject({ sessionLifetimeMs: 60_000 });
  await rig.host.clock.advance(59_000);
  expect(await authenticateAs(client, plain("alice", "pencil"))).toMatchObject({ errorCode: 0, sessionLifetimeMs: 60_000 });
  await rig.host.clock.advance(59_000);
  await client.ask(metadata, 9, everything);
  await rig.host.clock.advance(2_000);
  await client.send(metadata, 9, everything);
  await client.closed();

  const other = await KafkaClient.connect(rig);
  await authenticateAs(other, plain("alice", "pencil"));
  expect(await authenticateAs(other, plain("bob", "brush"))).toMatchObject({ errorCode: errors.SASL_AUTHENTICATION_FAILED.code });
  await other.closed();
});

test("a password that is changed counts no more for new connections", async () => {
  const rig = await securedBroker();
  await authenticateAs(await KafkaClient.connect(rig), plain("alice", "pencil"));
  for (const value of await credentialsOf("alice", "crayon")) rig.controller.commit({ case: "credential", value });
  await rig.host.clock.advance(50);
  expect(await authenticateAs(await KafkaClient.connect(rig), plain("alice", "pencil"))).toMatchObject({ errorCode: 58 });
  expect(await authenticateAs(await KafkaClient.connect(rig), plain("alice", "crayon"))).toMatchObject({ errorCode: 0 });
});

test("a connection is closed when the credential that it has used is removed, and not for another one", async () => {
  const rig = await securedBroker();
  const client = await KafkaClient.connect(rig);
  await authenticateAs(client, plain("alice", "pencil"));
  rig.controller.commit({ case: "removeCredential", value: { user: "alice", mechanism: 2 } });
  await rig.host.clock.advance(50);
  await client.ask(metadata, 9, everything);
  rig.controller.commit({ case: "removeCredential", value: { user: "alice", mechanism: 1 } });
  await rig.host.clock.advance(50);
  await client.closed();
});

test("a listener without authentication answers a handshake with an error", async () => {
  const client = await KafkaClient.connect(await startBroker());
  expect(await client.ask(saslHandshake, 1, { mechanism: "PLAIN" })).toMatchObject({ errorCode: errors.ILLEGAL_SASL_STATE.code });
  expect(await client.ask(saslAuthenticate, 1, { authBytes: Buffer.alloc(1) })).toMatchObject({
    errorCode: errors.ILLEGAL_SASL_STATE.code,
  });
});

test("a client that has authenticated is told that delegation tokens are turned off", async () => {
  const client = await KafkaClient.connect(await securedBroker());
  await authenticateAs(client, plain("alice", "pencil"));
  const { errorCode } = await client.ask(kafka.apis.createDelegationToken, 3, { renewers: [], maxLifetimeMs: -1 });
  expect(errorCode).toBe(errors.DELEGATION_TOKEN_AUTH_DISABLED.code);
});

test("a client that expects another node is sent back to its bootstrap servers before it authenticates", async () => {
  const client = await KafkaClient.connect(await securedBroker());
  const { errorCode } = await client.ask(apiVersions, 5, { ...who, clusterId: "another", nodeId: 2 });
  expect(errorCode).toBe(errors.REBOOTSTRAP_REQUIRED.code);
});
