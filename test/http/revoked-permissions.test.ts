import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { expect, test } from "vitest";

test("the request after a revoked ACL of the schema or the topic is refused, and writes nothing", { tags: "slow" }, async () => {
  await using folder = await mkdtempDisposable(join(tmpdir(), "ottla-revoked-"));
  const config = {
    "data.dir": folder.path,
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": "127.0.0.1:0",
    "http.api.enable": "true",
    "grpc.security.protocol": "SASL_PLAINTEXT",
    "sasl.initial.users": "admin=secret,ann=secret",
    "authorizer.class.name": "acl",
    "super.users": "User:admin",
  };
  await using node = await Node.start({ config, logger: silentLogger });
  const post = async (user: string, path: string, body: unknown): Promise<object> => {
    const headers = { "content-type": "application/json", authorization: `Basic ${btoa(`${user}:secret`)}` };
    const response = await fetch(`http://127.0.0.1:${node.httpAddress?.port}/${path}`, {
      method: "POST",
      headers,
      body: JSON.stringify(body),
    });
    return { ...((await response.json()) as object), status: response.status };
  };
  const asAdmin = async (path: string, body: unknown): Promise<void> =>
    expect(await post("admin", path, body)).toMatchObject({ status: 200 });
  const schema = JSON.stringify({ type: "record", name: "Order", fields: [{ name: "id", type: "long" }] });
  await asAdmin("api/admin/createTopic", [{ name: "orders", partitions: 1 }]);
  for (const subject of ["orders-value", "payments-value"]) await asAdmin(`registry/subjects/${subject}/versions`, { schema });
  const ofTopic = { principal: "User:ann", resourceType: "topic", resource: "orders", operation: "write" };
  const ofSchema = { ...ofTopic, resource: "payments", operation: "describe" };
  await asAdmin("api/admin/createAcls", [[ofTopic, ofSchema]]);
  const write = (user: string, query: string): Promise<object> => post(user, `api/topics/orders/records?${query}`, { id: 1 });
  const writtenAt = (offset: number): object => ({ status: 200, offsets: [{ offset, count: 1 }] });
  const refused = (text: string): object => ({ status: 403, written: 0, message: expect.stringContaining(text) });
  const byOtherSchema = "encode&value-schema=payments-value";

  expect(await write("ann", byOtherSchema)).toMatchObject(writtenAt(0));
  // Ann may still write to the topic, so only the registry can refuse her.
  await asAdmin("api/admin/deleteAcls", [[ofSchema]]);
  expect(await write("ann", byOtherSchema)).toMatchObject(refused('subject "payments-value"'));
  expect(await write("ann", "encode")).toMatchObject(writtenAt(1));
  await asAdmin("api/admin/deleteAcls", [[ofTopic]]);
  expect(await write("ann", "encode")).toMatchObject(refused('"orders"'));
  expect(await write("admin", byOtherSchema)).toMatchObject(writtenAt(2));
});
