import { createPrivateKey } from "node:crypto";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { request } from "node:https";
import { join } from "node:path";
import tls from "node:tls";
import { Ottla } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { kafka } from "@ottla/protocol";
import { expect, test } from "vitest";
import { TestAuthority } from "../../packages/runtime/src/node/network/tls/certificates.test.kit.ts";
import { run } from "../../packages/cli/src/program.ts";
import { CertificateFiles } from "./secured-node.test.kit.ts";

async function start(files: CertificateFiles, settings: Record<string, string>): Promise<Node> {
  return Node.start({ config: await configOf(files, settings), logger: silentLogger });
}

async function configOf(files: CertificateFiles, settings: Record<string, string>): Promise<Record<string, string>> {
  return {
    "data.dir": join(files.directory, "data"),
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": "127.0.0.1:0",
    "ssl.keystore.location": await files.ofNode(1),
    "ssl.truststore.location": files.trusted,
    ...settings,
  };
}

/** The status of what stands at this path of the HTTP listener.
 * @param pem the client's certificate and key */
function statusOf(path: string, port: number, ca: string, pem?: string): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const asked = request({ port, host: "127.0.0.1", path, ca, cert: pem, key: pem, agent: false }, (response) => {
      response.resume();
      resolve(response.statusCode);
    });
    asked.on("error", reject);
    asked.end();
  });
}

/** Asks for the versions of Kafka's APIs.
 * @returns the correlation id of the answer; null if the node closes the connection instead */
async function askKafka(port: number, options: tls.ConnectionOptions): Promise<number | null> {
  const socket = tls.connect({ port, host: "127.0.0.1", ...options });
  await once(socket, "secureConnect");
  const parts = kafka.encodeRequest(
    kafka.apis.apiVersions,
    0,
    { correlationId: 42, clientId: "test" },
    { clientSoftwareName: "", clientSoftwareVersion: "" },
  );
  const size = Buffer.alloc(4);
  size.writeInt32BE(parts.reduce((sum, { length }) => sum + length, 0));
  socket.write(Buffer.concat([size, ...parts]));
  return new Promise((resolve) => {
    socket.on("error", () => {});
    socket.once("close", () => resolve(null));
    socket.once("data", (answer: Buffer) => {
      resolve(answer.readInt32BE(4));
      socket.destroy();
    });
  });
}

test("every listener for clients speaks TLS, each with its own settings", async () => {
  await using files = await CertificateFiles.create();
  await using node = await start(files, {
    listeners: "SSL://127.0.0.1:0,INSIDE://127.0.0.1:0",
    "listener.security.protocol.map": "SSL:SSL,INSIDE:SSL",
    "grpc.security.protocol": "SSL",
    "http.security.protocol": "SSL",
    "listener.name.inside.ssl.client.auth": "required",
  });
  const ca = files.authority.cert;
  // The certificates of two authorities, joined without a line break between them.
  const both = (await TestAuthority.create("CN=Another authority")).cert.trimEnd() + ca;
  await using ottla = new Ottla({ bootstrap: node.bootstrap, tls: { ca: both } });
  await ottla.admin().createTopic({ name: "orders", partitions: 1 });
  expect(await ottla.producer().send("orders", { value: "encrypted" })).toMatchObject({ offset: 0 });
  expect(await statusOf("/readyz", node.httpAddress?.port ?? 0, ca)).toBe(200);

  const [open = 0, inside = 0] = node.kafkaBootstrap.map((address) => Number(address.split(":")[1]));
  expect(await askKafka(open, { ca })).toBe(42);
  const pem = await readFile(await files.write("alice", { subject: "CN=alice" }), "utf8");
  expect(await askKafka(inside, { ca, cert: pem, key: pem })).toBe(42);
  expect(await askKafka(inside, { ca })).toBeNull();
});

test("a listener with a certificate takes clients with and without TLS until it says SSL", async () => {
  await using files = await CertificateFiles.create();
  const settings = { "grpc.listeners": "127.0.0.1:0" };
  const ca = files.authority.cert;
  {
    await using node = await start(files, settings);
    await using plain = new Ottla({ bootstrap: node.bootstrap });
    await using secured = new Ottla({ bootstrap: node.bootstrap, tls: { ca } });
    await plain.admin().createTopic({ name: "orders", partitions: 1 });
    expect(await secured.producer().send("orders", { value: "encrypted" })).toMatchObject({ offset: 0 });
    const { port = 0 } = node.httpAddress ?? {};
    expect([(await fetch(`http://127.0.0.1:${port}/readyz`)).status, await statusOf("/readyz", port, ca)]).toEqual([200, 200]);
  }
  await using node = await start(files, { ...settings, "grpc.security.protocol": "SSL" });
  await using plain = new Ottla({ bootstrap: node.bootstrap });
  await expect(plain.admin().describeCluster({ timeoutMs: 2000 })).rejects.toThrow();
});

test("a client is told at once that it has the wrong port or key", async () => {
  await using files = await CertificateFiles.create();
  await using node = await start(files, {
    listeners: "SSL://127.0.0.1:0",
    "grpc.security.protocol": "SSL",
    "http.security.protocol": "SSL",
  });
  const ca = files.authority.cert;
  for (const bootstrap of [...node.kafkaBootstrap, `127.0.0.1:${node.httpAddress?.port}`]) {
    await using ottla = new Ottla({ bootstrap, protocol: "grpc", tls: { ca } });
    await expect(ottla.connect()).rejects.toMatchObject({
      error: "SSL_HANDSHAKE_FAILED",
      message: expect.stringContaining("it does not speak gRPC; use the port of grpc.listeners, 9093 by default"),
    });
  }
  const stolen = await readFile(join(files.directory, "node-1.pem"), "utf8");
  const lists = [await files.authority.revoke([]), await files.authority.revoke([{ cert: stolen, key: stolen }])];
  const [knows, refuses] = lists.map((crl) => new Ottla({ bootstrap: node.bootstrap, tls: { ca, crl } }));
  await knows?.connect();
  await expect(refuses?.connect()).rejects.toThrow("its certificate has been revoked (option tls.crl; --tls-crl on the command line)");
  await Promise.all([knows?.close(), refuses?.close()]);
  const [alice, bob] = [await files.authority.issue({ subject: "CN=alice" }), await files.authority.issue({ subject: "CN=bob" })];
  expect(() => new Ottla({ bootstrap: node.bootstrap, tls: { ca, cert: alice.cert, key: bob.key } })).toThrow(
    "Cannot use tls.cert and tls.key: the private key does not match the first certificate",
  );
});

test("a client shows a certificate whose key is encrypted, and so does a command", async () => {
  await using files = await CertificateFiles.create();
  await using node = await start(files, { "grpc.security.protocol": "SSL", "ssl.client.auth": "required" });
  const { cert, key: open } = await files.authority.issue({ subject: "CN=alice" });
  const key = createPrivateKey(open).export({ type: "pkcs8", format: "pem", cipher: "aes-256-cbc", passphrase: "hunter2" });
  const tls = { ca: files.authority.cert, cert, key };
  await using ottla = new Ottla({ bootstrap: node.bootstrap, tls: { ...tls, passphrase: "hunter2" } });
  await ottla.admin().createTopic({ name: "orders", partitions: 1 });
  for (const passphrase of [undefined, "secret"]) {
    const make = (): Ottla => new Ottla({ bootstrap: node.bootstrap, tls: { ...tls, passphrase } });
    expect(make).toThrow("the password is missing or wrong (option tls.passphrase; --tls-key-password-file of commands)");
    expect(make).not.toThrow("secret");
  }
  const [chain, password] = [join(files.directory, "alice.pem"), join(files.directory, "password")];
  await writeFile(chain, cert + key);
  await writeFile(password, "hunter2\n");
  let listed = "";
  const terminal = { interactive: false, write: async (text: string | Uint8Array) => void (listed += String(text)), error: () => {} };
  const flags = ["-b", node.bootstrap.join(","), "--tls-ca", files.trusted, "--tls-cert", chain, "--tls-key-password-file", password];
  expect(await run(["topic", "list", ...flags], { terminal, env: {}, signal: new AbortController().signal })).toBe(0);
  expect(listed).toContain("orders");
});

test("probes need no certificate where ssl.client.auth demands one, and metrics do", async () => {
  await using files = await CertificateFiles.create();
  await using node = await start(files, { "http.security.protocol": "SSL", "ssl.client.auth": "required" });
  const port = node.httpAddress?.port ?? 0;
  const ca = files.authority.cert;
  expect(await statusOf("/readyz", port, ca)).toBe(200);
  expect(await statusOf("/metrics", port, ca)).toBe(401);
  const pem = await readFile(await files.write("alice", { subject: "CN=alice" }), "utf8");
  expect(await statusOf("/metrics", port, ca, pem)).toBe(200);
});

test.each([
  ["^(?!CN=admin).*$", "RULE:^CN=admin,.*$/nobody/"],
  ["^CN=(.*$", "missing closing )"],
])("a node does not start with the rule %s for principals, and says what to write", async (pattern, advice) => {
  await using files = await CertificateFiles.create();
  const rules = `RULE:${pattern}/$1/,DEFAULT`;
  await expect(start(files, { "listener.name.grpc.ssl.principal.mapping.rules": rules })).rejects.toMatchObject({
    name: "ConfigError",
    message: expect.stringContaining(advice),
  });
});
