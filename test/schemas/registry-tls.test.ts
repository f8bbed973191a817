import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { Authority } from "@ottla/certificates";
import { Ottla, type SchemaRegistryOptions } from "@ottla/client";
import { avro } from "@ottla/schemas";
import { expect, onTestFinished, test } from "vitest";

test("the registry is trusted by the client's CA, unless it has its own", async () => {
  const [{ authority }, { authority: other }] = [await Authority.create(), await Authority.create()];
  const pem = await authority.issue({ kind: "node", id: 1, hosts: ["127.0.0.1"] }, 1);
  const server = createServer({ cert: pem, key: pem }, (_, response) => response.end('{"id":7,"version":1,"schema":"\\"int\\""}'));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;

  const encode = async (ca: string, own: Pick<SchemaRegistryOptions, "tls"> = {}): Promise<number[]> => {
    await using ottla = new Ottla({ bootstrap: address, tls: { ca }, schemaRegistry: { url: `https://${address}`, ...own } });
    const step = ottla.topicCodec(avro("int"), "orders", "value")?.encode(1);
    return typeof step === "function" ? [...(await step(new AbortController().signal))] : [];
  };
  expect(await encode(authority.certificate)).toEqual([0, 0, 0, 0, 7, 2]);
  await expect(encode(other.certificate)).rejects.toThrow("Cannot reach the schema registry");
  await expect(encode(authority.certificate, { tls: { ca: other.certificate } })).rejects.toThrow("Cannot reach the schema registry");
});
