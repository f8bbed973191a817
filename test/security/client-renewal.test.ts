// Clients and commands whose certificates and passwords are renewed while they run, over real sockets.
import { readFileSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Ottla, type OttlaOptions, type Protocol } from "@ottla/client";
import { StandaloneConsole } from "@ottla/gateway";
import { type Logger, silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { ConnectionFlags } from "../../packages/cli/src/connection/connection-flags.ts";
import { renewingSecurity, resolveConnection } from "../../packages/cli/src/connection/resolve-connection.ts";
import { TestAuthority } from "../../packages/runtime/src/node/network/tls/certificates.test.kit.ts";
import { CertificateFiles } from "./secured-node.test.kit.ts";

let files: CertificateFiles;
let mutual: Node;
let withPasswords: Node;

beforeAll(async () => {
  files = await CertificateFiles.create();
  const start = (name: string, settings: Record<string, string>): Promise<Node> => {
    const listeners = { "grpc.listeners": "127.0.0.1:0", "http.listeners": "", "node.listeners": "127.0.0.1:0" };
    return Node.start({ config: { "data.dir": join(files.directory, name), ...listeners, ...settings }, logger: silentLogger });
  };
  mutual = await start("mutual", {
    listeners: "SSL://127.0.0.1:0",
    "grpc.security.protocol": "SSL",
    "ssl.client.auth": "required",
    "ssl.keystore.location": await files.ofNode(1),
    "ssl.truststore.location": files.trusted,
  });
  withPasswords = await start("passwords", {
    listeners: "SASL_PLAINTEXT://127.0.0.1:0",
    "grpc.security.protocol": "SASL_PLAINTEXT",
    "sasl.initial.users": "ann=the-new-secret",
    "connection.failed.authentication.delay.ms": "0",
  });
});

afterAll(async () => {
  await Promise.all([mutual.close(), withPasswords.close()]);
  await files[Symbol.asyncDispose]();
});

describe.each<Protocol>(["grpc", "kafka"])("over %s", (protocol) => {
  const addressOf = (node: Node): string => (protocol === "grpc" ? node.bootstrap : node.kafkaBootstrap).join();
  const client = (node: Node, options: Partial<OttlaOptions>): Ottla =>
    new Ottla({ bootstrap: addressOf(node), logger: false, ...options });
  const command = (node: Node, flags: ConnectionFlags): Ottla =>
    client(node, renewingSecurity(resolveConnection({ bootstrap: addressOf(node), ...flags }, {})));
  const send = (ottla: Ottla): Promise<unknown> => ottla.producer().send("orders", { value: "tea" });
  const expired = { days: -1 };

  test("an expired certificate fails a consumer, and is logged as an error with the date of expiry", async () => {
    const errors: string[] = [];
    const logger: Logger = { ...silentLogger, error: (_, text) => void errors.push(text) };
    await using ottla = client(mutual, { tls: { ca: files.authority.cert, ...(await files.authority.issue(expired)) }, logger });
    const expiry = /the certificate of this client expired on \d{4}-\d\d-\d\d; renew it, and restart this program/;
    await expect(ottla.consumer({ assign: ["orders"] }).run({ eachRecord() {} })).rejects.toThrow(expiry);
    expect(errors).toContainEqual(expect.stringMatching(expiry));
  });

  test("a command whose certificate and CA files are renewed uses them for its next connection", async () => {
    const tlsCa = join(files.directory, "renewed-ca.pem");
    await writeFile(tlsCa, (await TestAuthority.create("CN=Previous")).cert);
    await using ottla = command(mutual, { tlsCa, tlsCert: await files.write("client", expired) });
    await writeFile(tlsCa, files.authority.cert);
    await files.write("client", {});
    await expect(send(ottla)).resolves.toBeDefined();
  });

  test("the console's thread reads a page of records when the client's certificates are renewable", async () => {
    const flags = { bootstrap: addressOf(mutual), tlsCa: files.trusted, tlsCert: await files.write("client", {}) };
    await using ottla = command(mutual, flags);
    await send(ottla);
    await using served = await StandaloneConsole.open({
      cluster: { ...renewingSecurity(resolveConnection(flags, {})), bootstrap: flags.bootstrap, protocol },
      kind: protocol === "grpc" ? "ottla" : "kafka",
      name: "mutual",
      flags: { cluster: "", registry: "" },
      registry: null,
      port: 0,
      isReadOnly: true,
      failed() {},
    });
    expect(await (await fetch(`${served.url}api/topics/orders/records?page=older`)).text()).toContain("tea");
  });

  test("a command uses the renewed keystore that its properties file names", async () => {
    const commandConfig = join(files.directory, "client.properties");
    await files.write("client", expired);
    await writeFile(commandConfig, "security.protocol=SSL\nssl.truststore.location=ca.pem\nssl.keystore.location=client.pem\n");
    await using ottla = command(mutual, { commandConfig });
    await files.write("client", {});
    await expect(send(ottla)).resolves.toBeDefined();
  });

  test.each<[string, (paths: { tlsCa: string; tlsCert: string; tlsKey: string }) => Promise<void>]>([
    ["a missing certificate", ({ tlsCert }) => rm(tlsCert)],
    ["an empty key", ({ tlsKey }) => writeFile(tlsKey, "")],
    ["half a certificate", async ({ tlsCert }) => writeFile(tlsCert, (await files.authority.issue()).cert.slice(0, 200))],
    ["half a CA", ({ tlsCa }) => writeFile(tlsCa, files.authority.cert.slice(0, 200))],
    ["a new certificate with the old key", async ({ tlsCert }) => writeFile(tlsCert, (await files.authority.issue()).cert)],
  ])("a command that finds %s in the middle of a renewal connects with the previous files", async (_, interruptRenewal) => {
    const { cert, key } = await files.authority.issue();
    const path = (name: string): string => join(files.directory, name);
    const paths = { tlsCa: path("ca.crt"), tlsCert: path("tls.crt"), tlsKey: path("tls.key") };
    await Promise.all([writeFile(paths.tlsCa, files.authority.cert), writeFile(paths.tlsCert, cert), writeFile(paths.tlsKey, key)]);
    await using ottla = command(mutual, paths);
    await interruptRenewal(paths);
    await expect(send(ottla)).resolves.toBeDefined();
  });

  test("the error about an expired certificate says why the renewed one is not in use", async () => {
    const path = await files.write("client", expired);
    await using ottla = client(mutual, { tls: () => ({ ca: files.authority.cert, cert: readFileSync(path) }) });
    await writeFile(path, (await files.authority.issue()).cert);
    await expect(ottla.connect()).rejects.toThrow("and the renewed one is unusable: Cannot use tls.cert without its private key");
  });

  test("a command uses the new content of its password file, and keeps it while the file is empty", async () => {
    const passwordFile = join(files.directory, "password");
    await writeFile(passwordFile, "the-old-secret\n");
    await using ottla = command(withPasswords, { user: "ann", passwordFile });
    await writeFile(passwordFile, "the-new-secret\n");
    await ottla.connect();
    await writeFile(passwordFile, "");
    await expect(send(ottla)).resolves.toBeDefined();
  });
});
