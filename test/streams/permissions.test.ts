import { type Admin, string } from "@ottla/client";
import { stream } from "@ottla/streams";
import { describe, expect, test } from "vitest";
import { PROTOCOLS, simulated } from "./simulated.test.kit.ts";

const counts = stream("in", string())
  .groupBy((letter) => letter)
  .count({ name: "counts" })
  .to("out");

/** Those of docs/guides/streams-in-production.md. */
const PERMISSIONS = [
  ["topic", "in", ["read"]],
  ["topic", "out", ["write", "describeConfigs"]],
  ["topic", "p-", ["create", "read", "write", "delete", "describeConfigs"]],
  ["group", "p", ["read"]],
  ["transactionalId", "p-", ["write"]],
] as const;

async function allow(admin: Admin, except = ""): Promise<void> {
  const all = PERMISSIONS.flatMap(([resourceType, resource, operations]) => {
    const prefixed = resource.endsWith("-");
    return operations.map((operation) => ({ principal: "User:app", resourceType, resource, prefixed, operation }));
  });
  await admin.createAcls(all.filter(({ operation, resource }) => `${operation} ${resource}` !== except));
}

describe.each(PROTOCOLS)("over %s", (protocol) => {
  test("a program that may not read its input names the permission", () =>
    simulated({ protocol, hasAcls: true }, async (s) => {
      await allow(s.ottla.admin(), "read in");
      await expect(s.start(counts)).rejects.toThrow(/^Cannot read "in": .* Read permission/);
    }));

  test.each([
    ["the documented permissions, without a warning", "", []],
    ["all but Delete, and warns once", "delete p-", [expect.stringMatching(/"p-counts-input".*Delete permission/)]],
  ])("a program runs with %s", (_, except, logged) =>
    simulated({ protocol, hasAcls: true }, async (s) => {
      await allow(s.ottla.admin(), except);
      await using _ = await s.start(counts);
      for (const waitMs of [31_000, 31_000, 1_000]) {
        await s.send({ value: "a" });
        await s.wait(waitMs);
      }
      expect(await s.values()).toEqual(["1", "2", "3"]);
      expect(s.logged.filter((text) => !text.includes("unencrypted"))).toEqual(logged);
    }),
  );
});
