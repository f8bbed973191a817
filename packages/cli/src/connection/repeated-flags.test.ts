import { expect, test } from "vitest";
import { repeatedFlags } from "./repeated-flags.ts";
import { resolveConnection } from "./resolve-connection.ts";

test("a printed command gets the addresses from OTTLA_BOOTSTRAP as --bootstrap, but not the password from OTTLA_PASSWORD", () => {
  const flags = { user: "alice", tls: true };
  const connection = resolveConnection(flags, { OTTLA_BOOTSTRAP: "a:9093,b:9093", OTTLA_PASSWORD: "secret" });
  expect(repeatedFlags(flags, connection)).toEqual(["--bootstrap", "a:9093,b:9093", "--tls", "--user", "alice"]);
});

test("with a saved context, a printed command gets --context instead of --bootstrap, because the context also holds the login", () => {
  expect(repeatedFlags({}, { contextName: "prod", bootstrap: ["a:9093"] })).toEqual(["--context", "prod"]);
});
