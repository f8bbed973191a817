import { memoryHost, type MemoryHost } from "@ottla/host";
import { Acls } from "@ottla/metadata";
import { accessOperations, type pb, resourceTypes } from "@ottla/protocol";
import { type NodeConfig, testConfig } from "@ottla/settings";
import { expect, test } from "vitest";
import { startBroker } from "../broker.test.kit.ts";
import { recordingLogger } from "../clients/kafka/wire.test.kit.ts";
import { Access, type RequestingClient } from "./access.ts";

interface Rig {
  readonly host: MemoryHost;
  readonly access: Access;
  readonly image: { acls: Acls };
  readonly logged: string[];
}

function rig(config: Partial<NodeConfig> = {}): Rig {
  const host = memoryHost();
  const { logger, logged } = recordingLogger();
  const image = { acls: new Acls() };
  const access = new Access({ config: testConfig({ authorizerClassName: "acl", ...config }), image, clock: host.clock, logger });
  return { host, access, image, logged };
}

function client(principal: string | null, peer = "10.0.0.7:40000"): RequestingClient {
  return { principal, peer };
}

function rule(changes: Partial<pb.Acl>): pb.Acl {
  const { topic } = resourceTypes;
  const { write } = accessOperations;
  return {
    resourceType: topic,
    resource: "orders",
    prefixed: false,
    principal: "User:alice",
    host: "*",
    operation: write,
    deny: false,
    ...changes,
  };
}

const alice = client("User:alice");

test("without an authorizer every client may do everything, whatever the rules say", () => {
  const { access, image } = rig({ authorizerClassName: "" });
  image.acls.set(rule({ deny: true }));
  expect(access.hasAuthorizer).toBe(false);
  expect(access.denialError(alice, "write", "topic", "orders")).toBeNull();
  expect(access.allowsAnyResource(alice, "write", "topic")).toBe(true);
  expect(access.authorizedOperations(alice, "topic", "orders")).toBe(0b1101_1111_1000);
});

test("a change of the rules is in force for the next request of a connected client", () => {
  const { access, image } = rig();
  expect(access.wouldAllow(alice, "write", "topic", "orders")).toBe(false);
  image.acls.set(rule({}));
  expect(access.wouldAllow(alice, "write", "topic", "orders")).toBe(true);
  expect(access.wouldAllow(alice, "read", "topic", "orders")).toBe(false);
  expect(access.authorizedOperations(alice, "topic", "orders")).toBe((1 << accessOperations.write) | (1 << accessOperations.describe));
  image.acls.delete(rule({}));
  expect(access.wouldAllow(alice, "write", "topic", "orders")).toBe(false);
  image.acls = new Acls();
  image.acls.set(rule({ principal: "User:*" }));
  expect(access.wouldAllow(alice, "write", "topic", "orders")).toBe(true);
});

test("another user on the same address has rights of its own", () => {
  const { access, image } = rig({ superUsers: ["User:admin"] });
  image.acls.set(rule({}));
  expect(access.wouldAllow(alice, "write", "topic", "orders")).toBe(true);
  expect(access.wouldAllow(client(null), "write", "topic", "orders")).toBe(false);
  expect(access.wouldAllow(client("User:admin"), "delete", "group", "billing")).toBe(true);
});

test("rules hold for the address of the client, in each form in which a listener reports it", () => {
  const { access, image } = rig();
  image.acls.set(rule({ host: "10.0.0.0/8" }));
  image.acls.set(rule({ host: "::1" }));
  const may = (peer: string): boolean => access.wouldAllow(client("User:alice", peer), "write", "topic", "orders");
  expect(["10.0.0.7:1", "::ffff:10.0.0.7:1", "::1:4000", "[::1]:4000", "11.0.0.7:1", "::2:4000"].map(may)).toEqual([
    true,
    true,
    true,
    true,
    false,
    false,
  ]);
});

test("a denied request is logged once a minute per principal, operation and resource type, with the command that would allow it", async () => {
  const { access, host, image, logged } = rig();
  for (const name of ["orders", "payments"])
    expect(access.denialError(alice, "write", "topic", name)).toMatchObject({ error: "TOPIC_AUTHORIZATION_FAILED" });
  access.denialError(alice, "read", "group", "my group");
  expect(logged).toEqual([
    "User:alice at 10.0.0.7 may not write topic 'orders': no rule allows it. Allow it with: ottla acl allow alice write topic:orders",
    "User:alice at 10.0.0.7 may not read group 'my group': no rule allows it. Allow it with: ottla acl allow alice read 'group:my group'",
  ]);
  image.acls.set(rule({ deny: true, host: "10.0.0.0/8" }));
  await host.clock.advance(60_000);
  access.denialError(alice, "write", "topic", "orders");
  expect(logged.at(-1)).toBe(
    "User:alice at 10.0.0.7 may not write topic 'orders': a rule denies it. Remove it with: ottla acl remove deny alice write topic:orders --from 10.0.0.0/8",
  );
});

test("when describe is denied, the log says which producer or consumer permission implies it", () => {
  const { access, logged } = rig();
  access.denialError(alice, "describe", "topic", "orders");
  access.denialError(alice, "describe", "group", "billing");
  expect(logged).toEqual([
    "User:alice at 10.0.0.7 may not describe topic 'orders': no rule allows it. A producer needs write, a consumer read; both imply describe. Allow it with: ottla acl allow alice describe topic:orders",
    "User:alice at 10.0.0.7 may not describe group 'billing': no rule allows it. A consumer needs read, which implies describe. Allow it with: ottla acl allow alice describe group:billing",
  ]);
});

test("control characters in a name do not reach the terminal of whoever reads the log", () => {
  const { access, logged } = rig();
  access.denialError(alice, "read", "group", "\u001b[2Jgone");
  expect(logged).toEqual([
    "User:alice at 10.0.0.7 may not read group '\\u001b[2Jgone': no rule allows it. Allow it with: ottla acl allow alice read $'group:\\033[2Jgone'",
  ]);
});

test("a broker warns at startup if nobody is allowed to change ACLs", async () => {
  const warningsOf = async (superUsers: readonly string[]): Promise<string[]> => {
    const { logger, logged } = recordingLogger();
    await startBroker({ logger, config: { authorizerClassName: "acl", superUsers } });
    return logged;
  };
  expect(await warningsOf([])).toEqual([expect.stringContaining("super.users=User:admin")]);
  expect(await warningsOf(["User:admin"])).toEqual([]);
});

test("a client whose certificate has two names may do what either is allowed, and nothing that either is denied", () => {
  const { access, image, logged } = rig();
  const [today, inKafka] = ["User:emailAddress=a@b.c,CN=alice", "User:1.2.840.113549.1.9.1=#16056140622e63,CN=alice"];
  const both: RequestingClient = { ...client(today), kafkaPrincipal: inKafka };
  const mayWrite = (): boolean => access.allows(both, "write", "topic", "orders");
  for (const [allowed, denied] of [
    [today, inKafka],
    [inKafka, today],
  ] as const) {
    image.acls = new Acls();
    image.acls.set(rule({ principal: allowed }));
    expect(mayWrite()).toBe(true);
    expect(access.allowsAnyResource(both, "write", "topic")).toBe(true);
    image.acls.set(rule({ principal: denied, deny: true }));
    expect(mayWrite()).toBe(false);
    expect(access.allowsAnyResource(both, "write", "topic")).toBe(false);
  }
  expect(logged).toEqual([
    `${today} (in Kafka ${inKafka}) at 10.0.0.7 may not write topic 'orders': a rule denies it. Remove it with: ottla acl remove deny '${inKafka}' write topic:orders`,
  ]);
  expect(rig({ superUsers: [inKafka] }).access.allows(both, "write", "topic", "orders")).toBe(true);
});

test("another certificate on the same address and port has rights of its own", () => {
  const { access, image } = rig();
  image.acls.set(rule({ principal: "User:CN=b" }));
  expect(access.allows({ ...client("User:CN=a"), kafkaPrincipal: "User:CN=b" }, "write", "topic", "orders")).toBe(true);
  expect(access.allows({ ...client("User:CN=a"), kafkaPrincipal: "User:CN=c" }, "write", "topic", "orders")).toBe(false);
});

test("for a client with two principal names, the controllers get the name that the ACLs mention", () => {
  const { access, image } = rig();
  const both: RequestingClient = { ...client("User:CN=a"), kafkaPrincipal: "User:CN=b" };
  expect(access.patternSubscriberOf(both)?.principal).toBe("User:CN=a");
  image.acls.set(rule({ principal: "User:CN=b" }));
  expect(access.patternSubscriberOf(both)?.principal).toBe("User:CN=b");
  expect(access.namesInRules(both)).toEqual(["User:CN=b", "User:CN=a"]);
  image.acls.set(rule({ principal: "User:CN=a", deny: true }));
  expect(access.patternSubscriberOf(both)?.principal).toBe("User:CN=a");
  image.acls.delete(rule({ principal: "User:CN=a", deny: true }));
  expect(access.patternSubscriberOf(both)?.principal).toBe("User:CN=b");
});

test("the log suggests no command for a topic name that the command would read as a list", () => {
  const { access, logged } = rig();
  access.denialError(alice, "read", "topic", "orders,*");
  expect(logged).toEqual([expect.not.stringContaining("ottla acl")]);
});
