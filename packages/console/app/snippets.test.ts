import { expect, test } from "vitest";
import { type Login, withConnectionFlags } from "./snippets.ts";

test.each<[string, Login["proof"], string]>([
  ["PLAINTEXT", "password", ""],
  ["SSL", "certificate", " --tls"],
  ["SASL_PLAINTEXT", "password", " --user 'ann lee'"],
  ["SASL_SSL", "password", " --tls --user 'ann lee'"],
  ["SASL_SSL", "token", " --tls"],
])("with %s and a %s, a command gets the flags '%s'", (grpcSecurityProtocol, proof, flags) => {
  const login = { grpcSecurityProtocol, user: "User:ann lee", proof };
  expect(withConnectionFlags("echo tea |\n  npx ottla produce orders", { address: "ottla-1:9093", login })).toBe(
    `echo tea |\n  npx ottla produce orders -b ottla-1:9093${flags}`,
  );
});

test("connection flags are added to the command, not to a record whose text contains an ottla command", () => {
  const login = { grpcSecurityProtocol: "PLAINTEXT", user: null, proof: null };
  const command = "printf '%s\\n' 'run npx ottla start' |\n  npx ottla produce notes";
  expect(withConnectionFlags(command, { address: "ottla-1:9093", login })).toBe(`${command} -b ottla-1:9093`);
});

test.each([
  ["npx ottla group delete -- -x", "npx ottla group delete -b ottla-1:9093 -- -x"],
  ["npx ottla group delete 'a -- b'", "npx ottla group delete 'a -- b' -b ottla-1:9093"],
  [`npx ottla group delete 'it'"'"'s -- b'`, `npx ottla group delete 'it'"'"'s -- b' -b ottla-1:9093`],
])("the flags of %s come before the end of the options, and never inside a name", (command, expected) => {
  const login = { grpcSecurityProtocol: "PLAINTEXT", user: null, proof: null };
  expect(withConnectionFlags(command, { address: "ottla-1:9093", login })).toBe(expected);
});

test("a schema command for a node names its registry", () => {
  const login = { grpcSecurityProtocol: "PLAINTEXT", user: null, proof: null };
  expect(withConnectionFlags("npx ottla schema list", { address: "ottla-1:9093", login, registry: "http://ottla-1:9094/registry" })).toBe(
    "npx ottla schema list -b ottla-1:9093 --registry http://ottla-1:9094/registry",
  );
});
