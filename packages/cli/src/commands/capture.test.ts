import type { OutgoingRecord } from "@ottla/client";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { run } from "../program.ts";
import { command } from "./command.test.kit.ts";

let node: TestNode;

beforeAll(async () => void (node = await TestNode.start()));
afterAll(() => node[Symbol.asyncDispose]());

async function capture(topic: string, records: readonly OutgoingRecord[], ...flags: string[]) {
  await node.ottla.admin().createTopic({ name: topic, partitions: 1 });
  await node.ottla.producer().sendAll(topic, records);
  const { printed, code } = command(node, "capture", topic, ...flags);
  return { code: await code, ...printed };
}

const EMAIL = "ann@example.org";
const WITH_EMAIL = { value: JSON.stringify({ email: EMAIL }) };

test("a masked text gets the same pseudonym in keys, headers, other fields and earlier records", async () => {
  const { code, output } = await capture(
    "mails",
    [
      { key: `user:${EMAIL}`, value: `bounce from <${EMAIL}>` },
      { key: EMAIL, value: JSON.stringify({ email: EMAIL, note: `to ${EMAIL}!`, [EMAIL]: 1 }), headers: { error: `Cannot mail ${EMAIL}` } },
    ],
    "--mask",
    "email",
  );
  expect(code).toBe(0);
  expect(output).not.toContain(EMAIL);
  const pseudonyms = output.match(/masked-[\da-f]{12}/g) ?? [];
  expect([pseudonyms.length, new Set(pseudonyms).size]).toEqual([7, 1]);
});

test("a masked text in binary data fails the capture, because a pseudonym would corrupt the data", async () => {
  const binary = { key: `\u0001\u001e${EMAIL}`, value: "{}" };
  expect(await capture("binary", [WITH_EMAIL, binary], "--mask", "email")).toEqual({
    code: 1,
    output: expect.not.stringContaining('offset":1'),
    errors: expect.stringContaining("the key at offset 1 of binary/0"),
  });
});

test("a name to mask that no value has fails the capture before it writes anything", async () => {
  expect(await capture("typo", [WITH_EMAIL], "--mask", "email,emial")).toEqual({
    code: 1,
    output: "",
    errors: expect.stringContaining('--mask found no "emial"'),
  });
});

test("a capture writes many lines at a time, and loses none", async () => {
  await node.ottla.admin().createTopic({ name: "many", partitions: 1 });
  const values = Array.from({ length: 2_000 }, (_, at) => `record ${at}`);
  await node.ottla.producer().sendAll(
    "many",
    values.map((value) => ({ value })),
  );
  const writes: string[] = [];
  const terminal = {
    interactive: false,
    write: async (text: string | Uint8Array) => void writes.push(Buffer.from(text).toString()),
    error() {},
  };
  await run(["capture", "many"], { terminal, env: { OTTLA_BOOTSTRAP: node.bootstrap.join(",") }, signal: new AbortController().signal });
  expect(writes.join("").match(/record \d+/g)).toEqual(values);
  expect(writes.length).toBeLessThan(10);
  expect(writes.length).toBeGreaterThan(1);
});
