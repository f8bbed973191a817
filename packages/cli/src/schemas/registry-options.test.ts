import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { SchemaRegistryOptions, SecurityOptions } from "@ottla/client";
import { expect, onTestFinished, test } from "vitest";
import { openRegistry, type RegistryFlags, registryOptions } from "./registry-options.ts";

const secured = { user: "ann", password: "secret", tls: { ca: "the CA" } };

function optionsFor(bootstrap: string, flags: RegistryFlags, security: SecurityOptions = {}, env = {}): SchemaRegistryOptions {
  return registryOptions(flags, { bootstrap: [bootstrap], security, context: { env } });
}

test("a node on this machine needs no URL, and gets the command's login", () => {
  expect(optionsFor("localhost:9093", {})).toEqual({ url: "http://localhost:9094/registry" });
  expect(optionsFor("127.0.0.1:9093", {}, secured)).toEqual({
    url: "https://localhost:9094/registry",
    username: "ann",
    password: "secret",
    tls: { ca: "the CA" },
  });
});

test.each(["broker.example:9093", "localhost:19093"])("the registry of %s is not guessed", (bootstrap) => {
  expect(() => optionsFor(bootstrap, {})).toThrow(`Name the schema registry of ${bootstrap} with --registry`);
});

test.each([
  ["https://broker.example:9094/registry", true],
  ["http://broker.example:9094/registry", false],
  ["https://broker.example:8081", false],
  ["https://other.example/registry", false],
  ["https://bob:his@broker.example:9094/registry", false],
])("the cluster's password goes to %s: %s", (registry, isSent) => {
  expect(optionsFor("broker.example:9093", { registry }, secured).password).toBe(isSent ? "secret" : undefined);
});

test("the login in the variables goes only to the registry that they name", () => {
  const env = { OTTLA_SCHEMA_REGISTRY: "https://a.example", OTTLA_SCHEMA_REGISTRY_USER: "bob", OTTLA_SCHEMA_REGISTRY_PASSWORD: "his" };
  const clusterTrust = { ca: "the CA" };
  expect(optionsFor("broker.example:9093", {}, secured, env)).toEqual({
    url: "https://a.example",
    username: "bob",
    password: "his",
    clusterTrust,
  });
  expect(optionsFor("broker.example:9093", { registry: "https://b.example" }, secured, env)).toEqual({
    url: "https://b.example",
    clusterTrust,
  });
});

test("a URL without a scheme and a user without a password are rejected", () => {
  expect(() => optionsFor("localhost:9093", { registry: "registry:8081" })).toThrow("--registry must be a URL that begins with http://");
  expect(() => optionsFor("localhost:9093", { registryUser: "bob" })).toThrow("--registry-password-file");
});

test("a command waits for a registry that limits its rate, and says so", { tags: "slow" }, async () => {
  const waits = ["0", "3600"];
  const server = createServer((_, response) => response.writeHead(429, { "retry-after": waits.shift() ?? "" }).end());
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const notes: string[] = [];
  const terminal = { interactive: false, write: async () => {}, error: (text: string) => void notes.push(text) };
  const flags = { registry: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
  const registry = await openRegistry(flags, { bootstrap: ["broker.example:9093"], security: {}, context: { env: {}, terminal } });
  await expect(registry.subjects()).rejects.toMatchObject({ status: 429, retryAfterMs: 3_600_000 });
  expect(notes).toEqual([expect.stringContaining("limits the rate of requests")]);
});
