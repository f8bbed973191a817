import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { command } from "./command.test.kit.ts";

let node: TestNode;

beforeAll(async () => {
  node = await TestNode.start();
});

afterAll(() => node[Symbol.asyncDispose]());

async function user(...args: string[]): Promise<string> {
  const { code, printed } = command(node, "user", ...args);
  await code;
  return printed.output + printed.errors;
}

test("users are added with a password from a file, listed and deleted", async () => {
  const file = join(node.directory, "password");
  await writeFile(file, "pencil\n");
  expect(await user("list")).toBe("There are no users; add one with: ottla user set NAME\n");
  expect(await user("set", "alice", "--new-password-file", file)).toBe(
    ["USER   MECHANISMS", "alice  SCRAM-SHA-256 (4096) SCRAM-SHA-512 (4096)", ""].join("\n"),
  );
  await user("set", "bob", "--new-password-file", file, "--iterations", "8192");
  expect(await user("list")).toContain("bob    SCRAM-SHA-256 (8192) SCRAM-SHA-512 (8192)\n");
  expect(await user("delete", "alice", "bob")).toBe('Deleted user "alice"\nDeleted user "bob"\n');
  expect(await user("delete", "alice")).toContain('Cannot delete user "alice": there is no such user');
});

test("a password is never taken from the command line, and not guessed", async () => {
  expect(await user("set", "alice", "pencil")).toContain("too many arguments");
  expect(await user("set", "alice")).toContain("name its file with --new-password-file, or set OTTLA_NEW_PASSWORD");
  expect(await user("set", "alice", "--new-password-file", join(node.directory, "none"))).toContain(
    "Cannot read the file of --new-password-file",
  );
});

test("a user name with a special meaning in ACLs is rejected with a single error", async () => {
  const file = join(node.directory, "password");
  await writeFile(file, "pencil");
  const printed = await user("set", "ANONYMOUS", "--new-password-file", file);
  expect(printed.match(/a special meaning in ACLs/g)).toHaveLength(1);
});
