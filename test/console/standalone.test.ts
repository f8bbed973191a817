import { once } from "node:events";
import { createServer, type IncomingMessage, type OutgoingHttpHeaders, request } from "node:http";
import type { AddressInfo } from "node:net";
import { Ottla } from "@ottla/client";
import { afterAll, beforeAll, expect, test } from "vitest";
import { browserPath } from "./browser.ts";
import { Browsing, ShownNode } from "./browsing.test.kit.ts";
import { runConsole } from "./console-command.test.kit.ts";

let shown: ShownNode;
let ottla: Ottla;
/** The options for the node's Kafka listener and its registry. */
let asKafka: string[];

beforeAll(async () => {
  shown = await ShownNode.start({
    listeners: "SASL_PLAINTEXT://127.0.0.1:0",
    "grpc.security.protocol": "SASL_PLAINTEXT",
    "sasl.initial.users": "ann=pencil",
    "auto.create.topics.enable": "true",
  });
  ottla = new Ottla({ bootstrap: shown.node.bootstrap, user: "ann", password: "pencil" });
  await ottla.admin().createTopic({ name: "orders", partitions: 1 });
  const orders = Array.from({ length: 3 }, (_, id) => ({ value: JSON.stringify({ id }) }));
  await ottla.producer().sendAll("orders", orders);
  const { endpoints = [] } = (await ottla.admin().describeCluster()).nodes[0] ?? {};
  const port = endpoints.find(({ listener }) => listener === "SASL_PLAINTEXT")?.port;
  asKafka = ["-b", `127.0.0.1:${port}`, "--user", "ann", "--registry", `${shown.url.replace("//", "//ann:pencil@")}/registry`];
});
afterAll(async () => {
  await ottla.close();
  await shown[Symbol.asyncDispose]();
});

const startConsole = (args: readonly string[], password = "pencil") => runConsole(args, { OTTLA_PASSWORD: password });

async function statusOf(url: string, headers: OutgoingHttpHeaders = {}): Promise<number | undefined> {
  const [response] = (await once(request(url, { headers }).end(), "response")) as [IncomingMessage];
  return response.resume().statusCode;
}

function post(url: string, body: unknown): Promise<Response> {
  return fetch(url, { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) });
}

test("every request needs the token, a local host name and no foreign origin", async () => {
  await using served = await startConsole(asKafka);
  const { origin, pathname } = new URL(served.url);
  for (const path of ["", "console.js", "api/", "api/topics/orders/records?limit=1", "registry/subjects"]) {
    const url = served.url + path;
    expect(await statusOf(url)).toBe(200);
    expect(await statusOf(`${origin}/${path}`)).toBe(403);
    expect(await statusOf(`${origin}/${"x".repeat(pathname.length - 2)}/${path}`)).toBe(403);
    expect(await statusOf(url, { host: "rebound.example" })).toBe(421);
    expect(await statusOf(url, { origin: "http://127.0.0.1:1" })).toBe(403);
  }
  expect((await fetch(served.url.slice(0, -1))).url).toBe(served.url);
  expect(await (await fetch(`${served.url}api/`)).text()).not.toContain("pencil");
});

test("by default it reads, and leaves no trace in the cluster", async () => {
  await using served = await startConsole(asKafka);
  const { url } = served;
  const topicsBefore = await ottla.admin().listTopics();
  expect(await (await fetch(`${url}api/topics/orders/records?where=value.id=2`)).json()).toMatchObject({ offset: 2 });
  expect(await statusOf(`${url}api/topics/missing/records?follow`)).toBe(404);
  for (const [path, body] of [
    ["api/topics/orders/records", { id: 1 }],
    ["api/admin/deleteTopics", [["orders"]]],
    ["api/admin/commitGroupOffsets", ["billing", [{ topic: "orders", partition: 0, offset: 1 }]]],
    ["registry/subjects/orders-value/versions", { schema: '"int"' }],
  ] as const) {
    const response = await post(url + path, body);
    expect([response.status, await response.text()]).toEqual([403, expect.stringContaining("--allow-writes")]);
  }
  expect((await post(`${url}api/metadata`, { names: ["missing"], allowAutoCreation: true })).status).toBe(404);
  expect([await ottla.admin().listTopics(), await ottla.admin().listGroups()]).toEqual([topicsBefore, []]);
});

test.each(["kafka", "ottla"])("with --allow-writes it changes %s and its registry, and shows that immediately", async (kind) => {
  const args = kind === "kafka" ? asKafka : asKafka.with(1, String(shown.node.bootstrap));
  await using served = await startConsole([...args, "--allow-writes"]);
  const { url } = served;
  const topics = async (): Promise<string> => (await post(`${url}api/admin/listTopics`, [])).text();
  expect(await (await fetch(`${url}api/`)).json()).toMatchObject({ readOnly: false, target: { kind, isNode: false } });
  expect(await topics()).not.toContain(kind);
  await post(`${url}api/admin/createTopic`, { name: kind });
  expect(await topics()).toContain(kind);
  const schema = JSON.stringify({ type: "record", name: "Tea", fields: [{ name: "id", type: "int" }] });
  expect((await post(`${url}registry/subjects/${kind}-value/versions`, { schema })).status).toBe(200);
  expect((await post(`${url}api/topics/${kind}/records?encode`, { id: 7 })).status).toBe(200);
  expect(await (await fetch(`${url}api/topics/${kind}/records?decode`)).json()).toMatchObject({
    value: { id: 7 },
    valueSchema: { type: "AVRO" },
  });
});

test("a user who may describe a topic but not read it is told so", async () => {
  await using guarded = await ShownNode.start({
    "grpc.security.protocol": "SASL_PLAINTEXT",
    "sasl.initial.users": "admin=secret,ann=pencil",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:admin",
  });
  const { bootstrap } = guarded.node;
  await using owner = new Ottla({ bootstrap, user: "admin", password: "secret" });
  await owner.admin().createTopic({ name: "salaries", partitions: 1 });
  await owner.producer().send("salaries", { value: "1" });
  await owner.admin().createAcls([{ principal: "User:ann", resourceType: "topic", resource: "salaries", operation: "describe" }]);
  await using served = await startConsole(asKafka.with(1, String(bootstrap)));
  const response = await fetch(`${served.url}api/topics/salaries/records?page=older&progress`);
  expect([response.status, await response.json()]).toMatchObject([403, { error: "TOPIC_AUTHORIZATION_FAILED" }]);
});

test("a wrong password or a port in use ends the command with the reason", async () => {
  await expect(startConsole(asKafka, "pen")).rejects.toThrow(/exit 1: .*user "ann"/s);
  await expect(startConsole([...asKafka, "--port", new URL(shown.url).port])).rejects.toThrow("the port is in use");
});

test.skipIf(browserPath === null)("the page names its cluster, and its commands carry the console's options", async () => {
  await using served = await startConsole(asKafka);
  await using browsing = await Browsing.start();
  const page = await browsing.open(`${served.url}#/transactions`);
  await page.getByRole("banner").getByText("Read-only").waitFor();
  await page.getByText(`npx ottla transaction list --open -b ${asKafka[1]} --user ann`).waitFor();
  await page.getByText("No transaction is open").waitFor();
  await expect.poll(() => page.title()).toBe(`Transactions · ${asKafka[1]} · Ottla`);
  expect([await browsing.context.cookies(), browsing.problems]).toEqual([[], []]);
});

test.skipIf(browserPath === null)("a node's page works below a proxy's path, also without the last slash", async () => {
  await using proxy = createServer((received, response) => {
    const path = /^\/ottla(?:\/(.*))?$/.exec(received.url ?? "");
    if (path === null) return void response.writeHead(404).end();
    const passed = request(`${shown.url}/${path[1] ?? ""}`, { method: received.method, headers: received.headers }, (answer) => {
      answer.on("error", () => response.destroy()).pipe(response.writeHead(answer.statusCode ?? 502, answer.headers));
    });
    received.pipe(passed).on("error", () => response.destroy());
    response.on("close", () => passed.destroy());
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  await using browsing = await Browsing.start();
  const page = await browsing.context.newPage();
  await page.goto(`http://127.0.0.1:${(proxy.address() as AddressInfo).port}/ottla#/topics`, { waitUntil: "commit" });
  await page.getByLabel("User").fill("ann");
  await page.getByLabel("Password").fill("pencil");
  await page.getByRole("main").getByRole("button", { name: "Log in" }).click();
  await page.getByRole("link", { name: "orders", exact: true }).waitFor();
  await page.getByRole("button", { name: "Log out" }).click();
  await page.getByRole("heading", { name: "Log in" }).waitFor();
});
