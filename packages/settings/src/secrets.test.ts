import { readFileSync } from "node:fs";
import { inspect } from "node:util";
import { describe, expect, test } from "vitest";
import { describeNodeConfig } from "./describe.ts";
import { initialUsers } from "./initial-users.ts";
import { loadNodeConfig } from "./load.ts";
import type { ConfigSources } from "./sources.ts";

const SECRET = "hunter2";
const file = (text: string): ConfigSources => ({ file: { path: "server.properties", text } });

function refusal(sources: ConfigSources): string {
  try {
    loadNodeConfig(sources);
  } catch (error) {
    return (error as Error).message;
  }
  throw new Error("the configuration was accepted");
}

test("a secret is used, and shown nowhere", () => {
  const loaded = loadNodeConfig(file(`ssl.keystore.password=${SECRET}\nlistener.name.external.ssl.key.password=${SECRET}`));
  expect(loaded.config.sslKeystorePassword.reveal()).toBe(SECRET);
  const described = describeNodeConfig(loaded);
  expect(described.find(({ name }) => name === "ssl.keystore.password")).toMatchObject({ value: undefined, sensitive: true, valueType: 9 });
  expect(described.find(({ name }) => name === "listener.name.external.ssl.key.password")).toMatchObject({ sensitive: true });
  const shown = [
    inspect(loaded, { depth: 9 }),
    JSON.stringify([loaded.config, [...loaded.entries], described]),
    String(loaded.config.sslKeystorePassword),
  ];
  expect(shown.join()).not.toContain(SECRET);
});

test.each([`ssl.keystore.password=${SECRET} # ${SECRET}`, `ssl.keystore.password=\\q${SECRET}`])(
  "an error does not show the secret that it is about",
  (line) => {
    const message = refusal(file(line));
    expect(message).toContain("ssl.keystore.password=[hidden]");
    expect(message).not.toContain(SECRET);
  },
);

describe("a value can stand elsewhere", () => {
  const readFile = (path: string): string => {
    if (path === "/run/secrets/key") return `${SECRET}\n`;
    throw new Error("ENOENT");
  };

  test("in a file that a variable of the environment names", () => {
    const { config } = loadNodeConfig({ env: { OTTLA_SSL_KEY_PASSWORD_FILE: "/run/secrets/key" }, readFile });
    expect(config.sslKeyPassword.reveal()).toBe(SECRET);
    expect(refusal({ env: { OTTLA_SSL_KEY_PASSWORD_FILE: "/missing" }, readFile })).toContain(
      "(environment variable OTTLA_SSL_KEY_PASSWORD_FILE) names a file that cannot be read",
    );
  });

  test("in a file or a variable that the settings file names", () => {
    const { config } = loadNodeConfig({
      ...file("ssl.key.password=${file:/run/secrets/key}\nnode.id=${env:ID}"),
      env: { ID: "7" },
      readFile,
    });
    expect([config.sslKeyPassword.reveal(), config.nodeId]).toEqual([SECRET, 7]);
    expect(refusal(file("node.id=${env:ID}"))).toContain("names the environment variable ID, which is not set");
  });
});

test("the files in which secrets stand are known, so that a node can warn of those that everybody may read", () => {
  const readFile = (): string => "admin=hunter2";
  const filesOf = (text: string, env: Record<string, string> = {}): readonly string[] =>
    loadNodeConfig({ ...file(text), env, readFile }).secretFiles;
  expect(filesOf("node.id=1\nbroker.rack=${file:/rack}")).toEqual([]);
  expect(filesOf("sasl.initial.users=admin=hunter2")).toEqual(["server.properties"]);
  expect(filesOf("sasl.initial.users=${file:/users}", { OTTLA_SSL_KEY_PASSWORD_FILE: "/key" })).toEqual(["/users", "/key"]);
  expect(filesOf("ssl.keystore.location=/node.pem\nlistener.name.external.ssl.keystore.location=/external.pem")).toEqual([
    "/node.pem",
    "/external.pem",
  ]);
  expect(filesOf("ssl.keystore.location=/node.pem\nssl.key.password=${env:KEY}", { KEY: "hunter2" })).toEqual([]);
});

test("the first users stand in a file with a line or a comma between them", () => {
  const { config } = loadNodeConfig({
    ...file("sasl.initial.users=${file:/users}"),
    readFile: () => "admin=one\r\nalice=two;=3,\n\nbob=four, carol=five\r\n",
  });
  expect(initialUsers(config.saslInitialUsers)).toEqual([
    { user: "admin", password: "one" },
    { user: "alice", password: "two;=3" },
    { user: "bob", password: "four" },
    { user: "carol", password: "five" },
  ]);
});

test.each<ConfigSources>([
  file(`sasl.inital.users=admin=${SECRET}`),
  file(`ssl.key.pasword=${SECRET}`),
  file(`ssl.key.password=\n${SECRET}`),
  file(`ssl.key.password${SECRET}`),
  file(`sasl.jaas.config=PlainLoginModule required\n  user_ann="${SECRET}";`),
  file(`ssl.keystore.key=-----BEGIN PRIVATE KEY-----\nMIIE${SECRET}/x==\n-----END PRIVATE KEY-----`),
  file(`ssl.key.password=\\u${SECRET}`),
  file(`ssl.key.pasword=\\u${SECRET}`),
  file(`log.level=info ssl.key.password=${SECRET}`),
  file(`listeners=SASL_SSL://ann:${SECRET}@host:9092`),
  file(`controller.quorum.bootstrap.servers=ann:${SECRET}@host`),
  file(`sasl.oauthbearer.jwks.endpoint.url=https://ann:${SECRET}@login.example/keys`),
  file(`sasl.oauthbearer.jwks.endpoint.url=login.example/keys?key=${SECRET}`),
  { env: { OTTLA_ADMIN_PW: SECRET } },
  { env: { OTTLA_SSL_KEY_LOCATION: `-----BEGIN PRIVATE KEY-----\n${SECRET}` } },
  { env: { OTTLA_SSL_KEYSTORE_CERTIFICATE_CHAIN: `-----BEGIN PRIVATE KEY-----\n${SECRET}` } },
  { env: { OTTLA_SASL_INITIAL_USERS_FILE: `admin=${SECRET}` }, readFile: (path) => readFileSync(path, "utf8") },
  { env: { [`OTTLA_SSL_KEY_PASSWORD:${SECRET}`]: "" } },
  { flags: { "initial-users": `admin=${SECRET}` } },
])("the error for %j shows no part of the secret", (sources) => {
  expect(refusal(sources)).not.toContain(SECRET.slice(0, 4));
});

test("a warning shows no secret that has slipped into the value of another setting", () => {
  const { warnings } = loadNodeConfig(file(`sasl.enabled.mechanisms=PLAIN,GSSAPI ssl.key.password=${SECRET}`));
  expect(warnings.join()).toContain("is not supported");
  expect(warnings.join()).not.toContain(SECRET);
});
