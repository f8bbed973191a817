import { loadNodeConfig } from "@ottla/settings";
import { expect, test } from "vitest";
import { setVariableCommand } from "../output/shell-variable.ts";
import { nextSteps } from "./start.ts";

function steps(settings: Readonly<Record<string, string>>, environment = {}): string {
  return nextSteps("127.0.0.1:9193", loadNodeConfig({ flags: settings }).config, environment).join("\n");
}

const tls = { "ssl.keystore.location": "/node.pem", "ssl.truststore.location": "/ca.pem" };

test("the example commands that a node prints at startup have the address and TLS flags needed to connect", () => {
  expect(steps({})).toMatch(/npx ottla cluster status -b 127.0.0.1:9193$/);
  expect(steps({ ...tls, "grpc.security.protocol": "SSL" })).toMatch(/npx ottla cluster status -b 127.0.0.1:9193 --tls-ca \/ca.pem$/);
});

test.each([
  { ...tls, "grpc.security.protocol": "SASL_SSL" },
  { ...tls, "grpc.security.protocol": "SSL", "ssl.client.auth": "required" },
  { "authorizer.class.name": "acl", "super.users": "User:admin" },
])("a node that requires authentication prints the login variables instead of example commands: %j", (settings) => {
  expect(steps(settings)).toContain("export OTTLA_USER=NAME\n  export OTTLA_PASSWORD_FILE=FILE");
  expect(steps(settings)).not.toContain("npx");
  expect(steps(settings, { OTTLA_USER: "admin" })).toContain("npx ottla cluster status");
});

test("variables are set in PowerShell on Windows", () => {
  expect(setVariableCommand("OTTLA_PASSWORD_FILE", "C:\\it's here", "win32")).toBe("$env:OTTLA_PASSWORD_FILE = 'C:\\it''s here'");
  expect(setVariableCommand("OTTLA_PASSWORD_FILE", "/it's here", "linux")).toBe(`export OTTLA_PASSWORD_FILE='/it'"'"'s here'`);
});
