import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { LoadedConfig } from "@ottla/settings";
import { expect, onTestFinished, test } from "vitest";
import { nodeConfig } from "../node-config.ts";
import { secureNode } from "./secured-node.ts";

async function temporary(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "ottla-secured-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  return directory;
}

/** What `ottla start --secure` loads with these flags. */
async function secured(directory: string, flags: Record<string, string> = {}): Promise<LoadedConfig> {
  const { loaded } = await secureNode((settings) => nodeConfig(flags, undefined, {}, { flag: "secure", settings }), directory);
  return loaded;
}

test("a secured node refuses certificates that `ottla cert revoke` names, once its authority has a list of them", async () => {
  const directory = await temporary();
  const list = join(directory, "crl.pem");
  expect((await secured(directory)).config.sslCrlLocation).toBe(list);
  await rm(list);
  expect((await secured(directory)).config.sslCrlLocation).toBe("");
});

test("--secure upgrades plaintext listeners, accepts those that are secure already, and keeps the user's other settings", async () => {
  const listeners = "SASL_SSL://127.0.0.1:9192,PLAINTEXT://127.0.0.1:9092";
  const { config, entries } = await secured(await temporary(), { listeners, "node.id": "7", "super.users": "User:ann" });
  expect(config.sslKeystoreLocation).toMatch(/node-7\.pem$/);
  expect(config.listeners.map(({ name }) => config.listenerSecurityProtocolMap.get(name))).toEqual(["SASL_SSL", "SASL_SSL"]);
  expect(entries.get("super.users")).toMatchObject({ value: "User:ann", where: "flag --super.users" });
  expect(entries.get("http.security.protocol")).toMatchObject({ value: "SSL", where: "flag --secure" });
});
