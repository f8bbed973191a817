import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import http2 from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { services } from "@ottla/protocol";
import kafkajs from "kafkajs";
import { expect, onTestFinished, test, vi } from "vitest";
import { Node } from "@ottla/node";

const { Kafka, logLevel } = kafkajs;

async function startSecured(more: Readonly<Record<string, string>> = {}): Promise<Node> {
  const directory = await mkdtemp(join(tmpdir(), "ottla-users-"));
  const node = await Node.start({
    config: {
      "data.dir": directory,
      "grpc.listeners": "127.0.0.1:0",
      "grpc.security.protocol": "SASL_PLAINTEXT",
      "http.listeners": "127.0.0.1:0",
      "http.security.protocol": "SASL_PLAINTEXT",
      listeners: "SASL_PLAINTEXT://127.0.0.1:0",
      "sasl.initial.users": "admin=pencil, reader=crayon",
      ...more,
    },
    logger: silentLogger,
  });
  onTestFinished(async () => {
    await node.close();
    await rm(directory, { recursive: true });
  });
  return node;
}

test("kafkajs authenticates as a user who was named before the cluster started, by each mechanism", async () => {
  const brokers = (await startSecured()).kafkaBootstrap;
  for (const mechanism of ["plain", "scram-sha-256", "scram-sha-512"] as const) {
    const sasl = { mechanism, username: "admin", password: "pencil" } as kafkajs.SASLOptions;
    const admin = new Kafka({ brokers, sasl, logLevel: logLevel.NOTHING, retry: { retries: 20 } }).admin();
    await admin.connect();
    await admin.createTopics({ topics: [{ topic: mechanism }] });
    expect(await admin.listTopics()).toContain(mechanism);
    await admin.disconnect();
  }
  const sasl = { mechanism: "plain", username: "admin", password: "crayon" } as const;
  const wrong = new Kafka({ brokers, sasl, logLevel: logLevel.NOTHING, retry: { retries: 0 } }).admin();
  await expect(wrong.connect()).rejects.toThrow("Authentication failed");
});

test("the same users read and write over gRPC and read metrics over HTTP; health needs nobody", async () => {
  const node = await startSecured();
  const options = { bootstrap: node.bootstrap, user: "admin" };
  await using ottla = new Ottla({ ...options, password: "pencil" });
  await vi.waitFor(() => ottla.admin().createTopic({ name: "orders" }), { timeout: 30_000 });
  expect((await ottla.admin().listUsers()).map(({ name }) => name)).toEqual(["admin", "reader"]);
  await using wrong = new Ottla({ ...options, password: "crayon" });
  await expect(wrong.connect()).rejects.toThrow("the credentials are not valid");
  await using nobody = new Ottla({ bootstrap: node.bootstrap });
  await expect(nobody.connect()).rejects.toThrow("requires authentication");

  expect([await statusOf(node, "/healthz"), await statusOf(node, "/readyz")]).toEqual([200, 200]);
  const metrics = ["", "admin:crayon", "admin:pencil"].map((user) => statusOf(node, "/metrics", user));
  expect(await Promise.all(metrics)).toEqual([401, 401, 200]);
});

test("clients over gRPC authenticate again as often as connections.max.reauth.ms wants it, without an error", async () => {
  const node = await startSecured({ "connections.max.reauth.ms": "1000" });
  await using ottla = new Ottla({ bootstrap: node.bootstrap, user: "admin", password: "pencil" });
  await vi.waitFor(() => ottla.admin().createTopic({ name: "orders" }), { timeout: 30_000 });
  const attempts = async (): Promise<number> => {
    const headers = { authorization: `Basic ${Buffer.from("admin:pencil").toString("base64")}` };
    const text = await (await fetch(`http://${node.httpAddress?.host}:${node.httpAddress?.port}/metrics`, { headers })).text();
    return Number(/successful_authentication_total\{listener="GRPC",mechanism="Basic"\} (\d+)/.exec(text)?.[1]);
  };
  const before = await attempts();
  const producer = ottla.producer();
  let sent = 0;
  while ((await attempts()) < before + 4) await producer.send("orders", { value: String(sent++) });
  expect(await ottla.admin().listOffsets([{ topic: "orders", partition: 0, at: "latest" }])).toMatchObject([{ offset: sent }]);
});

test("with ACLs enabled, metrics require the permission to describe the cluster", async () => {
  const node = await startSecured({ "authorizer.class.name": "acl", "super.users": "User:admin" });
  // The first users are there a moment after the node.
  await vi.waitFor(async () => expect(await statusOf(node, "/metrics", "admin:pencil")).toBe(200), { timeout: 30_000 });
  expect(await statusOf(node, "/metrics", "reader:crayon")).toBe(403);
  await using ottla = new Ottla({ bootstrap: node.bootstrap, user: "admin", password: "pencil" });
  const rule = { principal: "User:reader", operation: "describe", resourceType: "cluster", resource: "kafka-cluster" } as const;
  await vi.waitFor(() => ottla.admin().createAcls([rule]), { timeout: 30_000 });
  await vi.waitFor(async () => expect(await statusOf(node, "/metrics", "reader:crayon")).toBe(200), { timeout: 30_000 });
});

/** @param user name and password with a colon between them, "" for none */
async function statusOf(node: Node, path: string, user = ""): Promise<number> {
  const headers = user === "" ? {} : { authorization: `Basic ${Buffer.from(user).toString("base64")}` };
  const response = await fetch(`http://${node.httpAddress?.host}:${node.httpAddress?.port}${path}`, { headers });
  await response.text();
  return response.status;
}

test("a gRPC client with a wrong password gets the status UNAUTHENTICATED", async () => {
  const node = await startSecured();
  const client = http2.connect(`http://${node.bootstrap[0]}`);
  const stream = client.request({
    ":method": "POST",
    ":path": `/${services.call}`,
    "content-type": "application/grpc",
    te: "trailers",
    "ottla-protocol": "1-1",
    authorization: `Basic ${Buffer.from("admin:crayon").toString("base64")}`,
  });
  const [headers] = await once(stream, "response");
  expect(headers).toMatchObject({ "grpc-status": "16" });
  client.close();
});
