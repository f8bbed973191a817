import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { shellQuote } from "@ottla/protocol";
import { afterAll, beforeEach, expect, test } from "vitest";
import { run } from "../program.ts";
import { registryOptions } from "../schemas/registry-options.ts";
import { contextsDirectory } from "./contexts.ts";
import { type Connection, resolveConnection } from "./resolve-connection.ts";

const directory = mkdtempSync(join(tmpdir(), "ottla-connection-"));
const home = { XDG_CONFIG_HOME: join(directory, "config") };
beforeEach(() => rmSync(home.XDG_CONFIG_HOME, { recursive: true, force: true }));
afterAll(() => rmSync(directory, { recursive: true }));

const PEM = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
const SASL = "bootstrap.servers=b:9092\nsecurity.protocol=SASL_SSL\n";
const JAVA = `# Written by the platform team
bootstrap.servers = SASL_SSL://one:9092, two:9092,
security.protocol=sasl_ssl 
sasl.mechanism=SCRAM-SHA-256
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\
    username='ann' \\
    password="sé=cret username=\\\\"x\\\\"";
ssl.truststore.location=ca.pem
schema.registry.url=https://registry:8081,https://other:8081
basic.auth.user.info=key:se:cret
`;

function file(name: string, content: string | Uint8Array): string {
  writeFileSync(join(directory, name), content);
  return join(directory, name);
}

function resolved(flags: Parameters<typeof resolveConnection>[0], env: Record<string, string> = {}): Connection {
  return resolveConnection(flags, { ...home, ...env });
}

function registryOf(connection: Connection, env: Record<string, string> = {}): object {
  return registryOptions({}, { ...connection, context: { env } });
}

async function ottla(...args: string[]): Promise<{ code: number; text: string }> {
  let text = "";
  const print = (part: string | Uint8Array): void => void (text += String(part));
  const terminal = { interactive: false, write: async (part: string | Uint8Array) => print(part), error: print };
  return { code: await run(args, { terminal, env: home, signal: new AbortController().signal }), text };
}

test("a client.properties file with a password in Latin-1 is rejected with its line, and the password is not shown", () => {
  const commandConfig = file("client.properties", Buffer.from(JAVA, "latin1"));
  expect(() => resolved({ commandConfig })).toThrow(/client.properties: line 7 is not text in UTF-8; save the file as UTF-8$/);
});

test("a client.properties file gives addresses, TLS, login and registry, however an editor has saved it", () => {
  file("ca.pem", PEM);
  const windows = `\ufeff${JAVA.replaceAll("\n", "\r\n")}`;
  for (const saved of [JAVA, windows, Buffer.from(windows, "utf16le")]) {
    const connection = resolved({ commandConfig: file("client.properties", saved) }, { OTTLA_USER: "bob", OTTLA_BOOTSTRAP: "x:1" });
    expect(connection.bootstrap).toEqual(["one:9092", "two:9092"]);
    expect(connection.security).toEqual({
      tls: { ca: PEM },
      user: "ann",
      password: 'sé=cret username="x"',
      saslMechanism: "SCRAM-SHA-256",
    });
    expect(registryOf(connection)).toEqual({
      url: "https://registry:8081",
      username: "key",
      password: "se:cret",
      clusterTrust: { ca: PEM },
    });
  }
});

test("a CA in the file itself and a revocation list are used", () => {
  const crl = file("crl.pem", PEM);
  const tls = `ssl.ca.pem=${PEM.trim().replaceAll("\n", "\\n")}\nssl.crl.location=${crl}\nssl.enabled.protocols=TLSv1.2,TLSv1.3`;
  const commandConfig = file("rd.properties", `bootstrap.servers=b:1\nsecurity.protocol=SSL\n${tls}`);
  expect(resolved({ commandConfig }).security).toEqual({ tls: { ca: PEM.trim(), crl: PEM } });
});

test("librdkafka's names work too", () => {
  expect(resolved({ commandConfig: file("rd.properties", "metadata.broker.list=b:9092") }).bootstrap).toEqual(["b:9092"]);
  const commandConfig = file("rd.properties", `${SASL}sasl.mechanisms=PLAIN\nsasl.username=key\nsasl.password=secret`);
  expect(resolved({ commandConfig }).security).toEqual({ tls: true, user: "key", password: "secret", saslMechanism: "PLAIN" });
});

test.each([
  [`${SASL}sasl.jaas.config=Module required username=“ann” password=“hunter2”;`, "in straight quotes"],
  [`${SASL}sasl.jaas.config=Module required username="ann" password="\\uhunter2";`, "on line 3 has an invalid \\u escape"],
  [`${SASL}sasl.mechanism=GSSAPI`, "(Kerberos) is not supported"],
  [`${SASL}sasl.mechanism=AWS_MSK_IAM`, "--token-file"],
  ["bootstrap.servers=b:9092\nsasl.password=hunter2", "sasl.password has no effect without security.protocol"],
  ["security.protocol=SSL", "has no bootstrap.servers"],
  ["bootstrap.servers=b:1\nsecurity.protocol=SSL\nssl.enabled.protocols=TLSv1.3", "cannot enforce ssl.enabled.protocols"],
  ["bootstrap.servers=b:1\nsecurity.protocol=SSL\nssl.cipher.suites=TLS_AES_256_GCM_SHA384", "cannot enforce ssl.cipher.suites"],
  ["bootstrap.servers=b:1\nsecurity.protocol=SSL\nssl.engine.factory.class=com.example.Engine", "cannot enforce ssl.engine.factory.class"],
  ["hunter2", "has no setting of a Kafka client"],
])("a file that cannot be used is rejected without its secrets: %#", (text, message) => {
  const read = (): Connection => resolved({ commandConfig: file("bad.properties", text) });
  expect(read).toThrow(message);
  expect(read).not.toThrow(/hunt/);
});

test("a JKS or PKCS12 store is rejected with the command that converts it, unless a flag replaces it", () => {
  const [jks, p12] = [file("trust.jks", Buffer.from("feedfeed00", "hex")), file("key.jks", Buffer.from("30820a00", "hex"))];
  const commandConfig = file(
    "stores",
    "bootstrap.servers=b:1\nsecurity.protocol=SSL\nssl.truststore.location=trust.jks\nssl.keystore.location=key.jks",
  );
  const pem = file("ca.pem", PEM);
  expect(() => resolved({ commandConfig })).toThrow(`keytool -list -rfc -keystore ${shellQuote(jks)} > ca.pem`);
  expect(() => resolved({ commandConfig, tlsCa: pem })).toThrow(`openssl pkcs12 -in ${shellQuote(p12)} -nodes -out client.pem`);
  expect(resolved({ commandConfig, tlsCa: pem, tlsCert: pem }).security).toEqual({ tls: { ca: PEM.trim(), cert: PEM.trim() } });
});

test("a context names its secrets, works from any directory, and is not mixed with the variables", async () => {
  const password = file("password", "hunter2\n");
  const login = ["--user", "ann", "--password-file", relative(".", password)];
  const registry = ["--registry", "https://registry", "--registry-user", "key", "--registry-password-env", "REGISTRY_SECRET"];
  expect((await ottla("context", "add", "prod", "-b", "prod:9092", "--tls", ...login, ...registry)).code).toBe(0);
  expect(readdirSync(contextsDirectory(home))).toEqual(["prod.json"]);
  expect(readFileSync(join(contextsDirectory(home), "prod.json"), "utf8")).not.toContain("hunter2");
  expect(JSON.parse((await ottla("context", "show", "prod", "--json")).text)).toMatchObject({ passwordFile: password });

  const others = { OTTLA_USER: "bob", OTTLA_PASSWORD: "his", OTTLA_TLS_CA: "none", OTTLA_SCHEMA_REGISTRY: "http://other" };
  const prod = resolved({}, { ...others, OTTLA_CONTEXT: "prod", REGISTRY_SECRET: "s" });
  expect(prod).toMatchObject({ contextName: "prod", bootstrap: ["prod:9092"] });
  expect(prod.security).toEqual({ tls: true, user: "ann", password: "hunter2" });
  expect(registryOf(prod, others)).toEqual({ url: "https://registry", username: "key", password: "s" });
  expect(() => registryOf(resolved({ context: "prod" }))).toThrow('Context "prod": the environment variable REGISTRY_SECRET is not set');
  expect(resolved({ context: "prod", user: "bob" }, others).security).toEqual({ tls: true, user: "bob", password: "his" });
});

test("the login of a context never goes to another address", async () => {
  await ottla("context", "add", "prod", "-b", "prod:9092", "--user", "ann", "--password-env", "SECRET");
  expect(resolved({ bootstrap: "test:9092" }, { OTTLA_CONTEXT: "prod", SECRET: "s" }).security).toEqual({});
  expect(() => resolved({ context: "prod", bootstrap: "test:9092" })).toThrow("--context and --bootstrap both name a cluster");
  expect(() => resolved({}, { OTTLA_CONTEXT: "prod", OTTLA_BOOTSTRAP: "test:9092" })).toThrow("both name a cluster");
});

test.each([
  ["prod -b b:1 --registry https://ann:hunter2@registry", "A context stores no secrets"],
  ["prod -b ann:hunter2@b:1", "without a login"],
  ["prod -b b:1 --user ann --password-env hunter2", "takes the name of a variable"],
  ["prod -b b:1 --user ann --password-file hunter2", "must name a regular file"],
  ["prod -b b:1 --user ann", "--user needs --password-file or --password-env"],
  ["prod -b b:port", "must be host:port"],
  ["../prod -b b:1", "is not a name for a context"],
])("context add %s saves nothing", async (line, message) => {
  const { code, text } = await ottla("context", "add", ...line.split(" "));
  expect({ code, text }).toEqual({ code: 2, text: expect.stringContaining(message) });
  expect(text).not.toContain("hunter2");
  expect((await ottla("context", "list", "--json")).text).toBe("[]\n");
});

test("contexts are listed, completed, replaced only on request, and removed", async () => {
  await ottla("context", "add", "prod", "-b", "old:9092");
  expect((await ottla("context", "add", "prod", "-b", "new:9092")).text).toContain("--replace");
  await ottla("context", "add", "prod", "-b", "new:9092", "--replace");
  writeFileSync(join(contextsDirectory(home), "damaged.json"), "{");
  expect((await ottla("context", "list")).text).toMatch(/Cannot read context "damaged"[^]*prod +new:9092/);
  await ottla("context", "remove", "damaged");
  expect((await ottla("complete", "context", "topic", "list", "--context")).text).toBe("prod\n");
  expect((await ottla("topic", "list", "--context", "prd")).text).toBe('ottla: There is no context "prd"; the contexts are prod\n');
});

test("contexts are kept where each platform keeps settings", () => {
  expect(contextsDirectory({ HOME: "/ann" }, "linux")).toBe(join("/ann/.config/ottla/contexts"));
  expect(contextsDirectory({ HOME: "/ann" }, "darwin")).toBe(join("/ann/Library/Application Support/ottla/contexts"));
  expect(contextsDirectory({ APPDATA: "/roaming" }, "win32")).toBe(join("/roaming/ottla/contexts"));
});

test.each([
  'sasl.jaas.config=OAuthBearerLoginModule required clientId="x" extension_logicalCluster="lkc-1" extension_identityPoolId="pool-1,pool-2";',
  "sasl.oauthbearer.extensions=logicalCluster=lkc-1,identityPoolId=pool-1,pool-2",
])("a token goes with the extensions and headers of Confluent Cloud: %s", (line) => {
  const registry =
    "schema.registry.url=https://r\nbearer.auth.credentials.source=SASL_OAUTHBEARER_INHERIT\nbearer.auth.logical.cluster=lsrc-1";
  const commandConfig = file("oauth.properties", `${SASL}sasl.mechanism=OAUTHBEARER\n${line}\n${registry}\n`);
  const connection = resolved({ commandConfig, tokenFile: file("oauth.token", "t") });
  expect(connection.security.saslExtensions).toEqual({ logicalCluster: "lkc-1", identityPoolId: "pool-1,pool-2" });
  expect(registryOf(connection)).toEqual({
    url: "https://r",
    token: expect.any(Function),
    headers: { "target-sr-cluster": "lsrc-1", "Confluent-Identity-Pool-Id": "pool-1,pool-2" },
  });
});

test("variables give extensions and headers too", () => {
  const env = {
    OTTLA_TOKEN: "t",
    OTTLA_SASL_EXTENSIONS: "a=1",
    OTTLA_SCHEMA_REGISTRY: "https://r",
    OTTLA_SCHEMA_REGISTRY_HEADERS: "x-b=2",
  };
  const connection = resolved({ bootstrap: "b:9092" }, env);
  expect(connection.security.saslExtensions).toEqual({ a: "1" });
  expect(registryOf(connection, env)).toEqual({ url: "https://r", headers: { "x-b": "2" } });
  expect(() => resolved({}, { ...env, OTTLA_SASL_EXTENSIONS: "a" })).toThrow("OTTLA_SASL_EXTENSIONS must have the form");
});

test("a context takes extensions and headers from the variables, except for the headers of another registry", async () => {
  const login = ["--token-file", file("cloud.token", "t")];
  await ottla("context", "add", "cloud", "-b", "b:9092", ...login, "--registry", "https://r");
  await ottla("context", "add", "bare", "-b", "b:9092", ...login);
  const env = { OTTLA_SASL_EXTENSIONS: "a=1", OTTLA_SCHEMA_REGISTRY_HEADERS: "x-b=2" };
  const expected = { url: "https://r", headers: { "x-b": "2" } };
  const connection = resolved({ context: "cloud" }, env);
  expect(connection.security.saslExtensions).toEqual({ a: "1" });
  expect(registryOf(connection, env)).toEqual(expected);
  expect(registryOptions({ registry: "https://r" }, { ...resolved({ context: "bare" }, env), context: { env } })).toEqual(expected);
  expect(registryOf(resolved({ context: "cloud" }, { ...env, OTTLA_SCHEMA_REGISTRY: "https://other" }))).toEqual({ url: "https://r" });
});
