import { expect, test } from "vitest";
import { repeatedFlags } from "./repeated-flags.ts";
import { resolveConnection } from "./resolve-connection.ts";

test("a cluster that a variable has chosen is named by a flag, and the password in a variable is not printed", () => {
  const flags = { user: "alice", tls: true };
  const connection = resolveConnection(flags, { OTTLA_BOOTSTRAP: "a:9093,b:9093", OTTLA_PASSWORD: "secret" }, () => {});
  expect(repeatedFlags(flags, connection)).toEqual(["--bootstrap", "a:9093,b:9093", "--tls", "--user", "alice"]);
});

test("a context is named instead of its addresses, because it also has the login", () => {
  expect(repeatedFlags({}, { contextName: "prod", bootstrap: ["a:9093"] })).toEqual(["--context", "prod"]);
});
