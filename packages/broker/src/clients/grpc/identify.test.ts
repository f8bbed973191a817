import { Secret } from "@ottla/settings";
import { expect, test } from "vitest";
import { type BrokerRig, type BrokerRigOptions, startBroker } from "../../broker.test.kit.ts";
import { credentialsOf } from "../../authentication/authentication.test.kit.ts";

const basic = (text: string): { authorization: string } => ({ authorization: `Basic ${Buffer.from(text).toString("base64")}` });

async function brokerWithAlice(options: BrokerRigOptions = {}): Promise<BrokerRig> {
  const rig = await startBroker(options);
  for (const value of await credentialsOf("alice", "pen:cil")) rig.controller.commit({ case: "credential", value });
  await rig.host.clock.advance(50);
  return rig;
}

async function metadataAs(rig: BrokerRig, attributes: Record<string, string>): Promise<number> {
  const client = rig.client(attributes);
  await rig.run(Promise.resolve(client.stream("call").accepted));
  return (await client.call("metadata", { names: [], topicIds: [], allTopics: true, allowAutoCreation: false })).errorCode;
}

test("a gRPC client authenticates with user and password", async () => {
  const rig = await brokerWithAlice({ config: { grpcSecurityProtocol: "SASL_PLAINTEXT" } });
  expect(await metadataAs(rig, basic("alice:pen:cil"))).toBe(0);
});

test.each([
  ["a wrong password", basic("alice:pencil"), "the credentials are not valid"],
  ["an unknown user", basic("bob:pen:cil"), "the credentials are not valid"],
  ["something else", { authorization: "Digest abc" }, "the credentials are not valid"],
  ["nothing", {}, "requires a user with a password, a token or a certificate"],
])("a gRPC client with %s is refused", async (_, attributes, message) => {
  const rig = await brokerWithAlice({ config: { grpcSecurityProtocol: "SASL_PLAINTEXT" } });
  await expect(metadataAs(rig, attributes)).rejects.toMatchObject({
    reason: { code: "SASL_AUTHENTICATION_FAILED", message: expect.stringContaining(message) },
  });
});

test("a listener that asks for nothing still checks what a client sends, so that clients can move over one by one", async () => {
  const rig = await brokerWithAlice();
  expect(await metadataAs(rig, {})).toBe(0);
  expect(await metadataAs(rig, basic("alice:pen:cil"))).toBe(0);
  await expect(metadataAs(rig, basic("alice:old"))).rejects.toMatchObject({ reason: { code: "SASL_AUTHENTICATION_FAILED" } });
});

test("the session of a deleted user is closed", async () => {
  const rig = await brokerWithAlice();
  const client = rig.client(basic("alice:pen:cil"));
  const all = { names: [], topicIds: [], allTopics: true, allowAutoCreation: false };
  await rig.run(Promise.resolve(client.stream("call").accepted));
  expect((await client.call("metadata", all)).errorCode).toBe(0);
  for (const mechanism of [1, 2]) rig.controller.commit({ case: "removeCredential", value: { user: "alice", mechanism } });
  await rig.host.clock.advance(50);
  await expect(client.call("metadata", all)).rejects.toThrow();
});

test("a session ends after connections.max.reauth.ms", async () => {
  const rig = await brokerWithAlice({ config: { connectionsMaxReauthMs: 60_000 } });
  const client = rig.client(basic("alice:pen:cil"));
  await rig.run(Promise.resolve(client.stream("call").accepted));
  const ask = async (): Promise<number> =>
    (await client.call("metadata", { names: [], topicIds: [], allTopics: true, allowAutoCreation: false })).errorCode;
  await rig.host.clock.advance(59_000);
  expect(await ask()).toBe(0);
  await rig.host.clock.advance(2000);
  await expect(ask()).rejects.toThrow("connections.max.reauth.ms");
});

test("a client that comes before the first users of a new cluster waits for them", async () => {
  const rig = await startBroker({ config: { saslInitialUsers: new Secret("alice=pen:cil") } });
  const accepted = Promise.resolve(rig.client(basic("alice:pen:cil")).stream("call").accepted);
  await rig.host.clock.advance(500);
  for (const value of await credentialsOf("alice", "pen:cil")) rig.controller.commit({ case: "credential", value });
  await expect(rig.run(accepted)).resolves.toHaveProperty("ottla-cluster-id");
});
