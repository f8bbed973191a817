import { join } from "node:path";
import type { TopicClients } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { expect, test } from "vitest";
import { CertificateFiles } from "../security/secured-node.test.kit.ts";

test("an HTTP client is listed with its own user and host, for those who may describe the cluster", { tags: "slow" }, async () => {
  await using files = await CertificateFiles.create();
  const config = {
    "data.dir": join(files.directory, "data"),
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": "127.0.0.1:0",
    "http.api.enable": "true",
    "grpc.security.protocol": "SASL_PLAINTEXT",
    "sasl.initial.users": "admin=secret,ann=secret",
    "authorizer.class.name": "acl",
    "super.users": "User:admin",
  };
  await using node = await Node.start({ config, logger: silentLogger });
  const send = async (user: string, path: string, body?: unknown): Promise<{ status: number; text: string }> => {
    const headers = { "content-type": "application/json", authorization: `Basic ${btoa(`${user}:secret`)}` };
    const post = body === undefined ? {} : { method: "POST", body: JSON.stringify(body) };
    const response = await fetch(`http://127.0.0.1:${node.httpAddress?.port}/api/${path}`, { headers, ...post });
    return { status: response.status, text: await response.text() };
  };
  const ok = { status: 200 };
  expect(await send("admin", "admin/createTopic", [{ name: "orders" }])).toMatchObject(ok);
  const acl = { principal: "User:ann", operation: "all", resourceType: "topic", resource: "orders" };
  expect(await send("admin", "admin/createAcls", [[acl]])).toMatchObject(ok);
  expect(await send("ann", "topics/orders/records", [{ value: "x" }])).toMatchObject(ok);
  expect(await send("ann", "topics/orders/records?from=beginning")).toMatchObject(ok);
  // Anybody can claim to be the console, so that hides nobody.
  expect(await send("admin", "topics/orders/records?from=beginning&ottla-console")).toMatchObject(ok);

  const { result } = JSON.parse((await send("admin", "admin/describeTopicClients", ["orders"])).text) as { result: TopicClients };
  expect(result.clients.map(({ role, user, clientId, host }) => [role, user, clientId, host].join(" ")).sort()).toEqual([
    "reader User:admin ottla-console 127.0.0.1",
    "reader User:ann http 127.0.0.1",
    "writer User:ann http 127.0.0.1",
  ]);
  expect(await send("ann", "admin/describeTopicClients", ["orders"])).toMatchObject({ status: 403 });
});
