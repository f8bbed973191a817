import { Ottla } from "@ottla/client";
import { messageOf } from "@ottla/host";
import { expect, test } from "vitest";
import { run } from "../../packages/cli/src/program.ts";

const SECRET = "hunter2";

async function usageError(args: string[], env: Record<string, string> = {}): Promise<string> {
  let printed = "";
  const terminal = { interactive: false, write: async () => {}, error: (text: string) => void (printed += text) };
  expect(await run(args, { terminal, env, signal: new AbortController().signal })).toBe(2);
  return printed;
}

test.each([
  ["start", "--sasl-initial-users", "ann=one", `bob=${SECRET}`],
  ["start", "--ssl-key-password", SECRET, "--ssl-key-password", SECRET],
  ["start", `--ssl.key.password:${SECRET}`],
  ["topic", "list", `--password=${SECRET}`],
  ["topic", "list", `-p${SECRET}`],
  ["topic", "list", "--user", `ann:${SECRET}`],
  ["schema", "list", "--registry", "http://registry.invalid", "--registry-user", `ann:${SECRET}`],
  ["topic", "list", "--user", "ann", "--password-file", SECRET],
  ["topic", "list", "--tls-key", `-----BEGIN PRIVATE KEY-----${SECRET}`],
  ["topic", "list", "-b", `sasl_ssl://ann:${SECRET}@127.0.0.1:1`],
  ["config", "alter", "--node", "1", "--set", `ssl.key.password:${SECRET}`],
  ["kafka", "kafka-topics", "--list", `sasl.password=${SECRET}`],
])("the error of ottla %s %s %s does not show the secret", { tags: "slow" }, async (...args) => {
  expect(await usageError(args)).not.toContain(SECRET);
});

test.each([
  { KAFKA_CLIENT_USERS: "ann", KAFKA_CLIENT_PASSWORDS_FILE: SECRET },
  { KAFKA_SSL_KEYSTORE_CREDENTIALS: SECRET },
  { KAFKA_CREATE_TOPICS: `orders:1:1 KAFKA_SSL_KEY_PASSWORD=${SECRET}` },
])("the image's error for %j names the variable, and does not show the secret", { tags: "slow" }, async (variables) => {
  const printed = await usageError(["start"], { OTTLA_REPLACES_KAFKA: "true", ...variables });
  expect(printed).toContain(Object.keys(variables).at(-1));
  expect(printed).not.toContain(SECRET);
});

test.each([
  { bootstrap: `kafka://ann:${SECRET}@broker:9092` },
  { bootstrap: `ann:${SECRET},x@broker:9092` },
  { bootstrap: `Endpoint=sb://bus.example/;SharedAccessKey=${SECRET}` },
  { bootstrap: "broker", user: `ann:${SECRET}` },
])("the error for the client options %j does not show the secret", (options) => {
  let message = SECRET;
  try {
    void new Ottla(options);
  } catch (error) {
    message = messageOf(error);
  }
  expect(message).not.toContain(SECRET);
});
