import { expect, test } from "vitest";
import type { KafkaConfig, SASLOptions } from "../api/client.ts";
import { createLogger } from "./logger.ts";
import { credentialsOf } from "./security.ts";

const credentials = (sasl: NonNullable<KafkaConfig["sasl"]>) => credentialsOf({ brokers: [], sasl }, createLogger());

test.each(["plain", "scram-sha-256", "scram-sha-512"] as const)("%s takes a user and a password, which may be empty", (mechanism) => {
  const login = (username: string, password: string) => credentials({ mechanism, username, password } as SASLOptions);
  expect(login("ann", "")).toEqual({
    saslMechanism: mechanism.toUpperCase(),
    user: "ann",
    password: expect.any(Function),
  });
  expect(() => login("", "secret")).toThrow("needs sasl.username and password");
});

test("a program's own provider replaces a built-in mechanism", () => {
  const authenticationProvider = () => ({ authenticate: async () => {} });
  expect(credentials({ mechanism: "plain", username: "ann", password: "secret", authenticationProvider })).toEqual({
    saslProvider: { mechanism: "PLAIN", authenticate: expect.any(Function) },
  });
});

test("a password that the program changes in its configuration is used for the next connection", () => {
  const sasl = { mechanism: "plain" as const, username: "ann", password: "old" };
  const { password } = credentials(sasl);
  sasl.password = "new";
  expect(typeof password === "function" && password()).toBe("new");
});
