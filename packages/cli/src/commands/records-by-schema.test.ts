import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SchemaRegistry, type SchemaType } from "@ottla/schemas";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { command } from "./command.test.kit.ts";

const schemas: Record<SchemaType, string> = {
  AVRO: JSON.stringify({
    type: "record",
    name: "Person",
    fields: [
      { name: "id", type: "int" },
      { name: "zip", type: "string" },
      { name: "active", type: "boolean" },
      { name: "level", type: { type: "enum", name: "Level", symbols: ["LOW", "HIGH"] } },
    ],
  }),
  PROTOBUF: `syntax = "proto3"; package shop;
    message Person { int32 id = 1; string zip = 2; bool active = 3; Level level = 4; }
    message Note { string long_text = 1; }
    enum Level { LOW = 0; HIGH = 1; }`,
  JSON: JSON.stringify({
    title: "Person",
    type: "object",
    properties: { id: { type: "integer" }, zip: { type: "string" }, active: { type: "boolean" }, level: { enum: ["LOW", "HIGH"] } },
  }),
};
const person = { id: 1, zip: "10115", active: true, level: "HIGH" };
let node: TestNode;
let directory: string;

beforeAll(async () => {
  node = await TestNode.start();
  directory = await mkdtemp(join(tmpdir(), "ottla-schemas-"));
  const registry = new SchemaRegistry(node.schemaRegistry);
  for (const type of ["AVRO", "PROTOBUF", "JSON"] as const)
    await registry.register(`${type}-value`, { type, text: schemas[type], references: [] });
  await registry.register("keys", { type: "AVRO", text: '"string"', references: [] });
});
afterAll(() => Promise.all([node[Symbol.asyncDispose](), rm(directory, { recursive: true })]));

async function run(...args: string[]): Promise<{ code: number; output: string; errors: string }> {
  const needsRegistry = args.some((arg) => /^--(?:encode|decode|schemas|value-schema)$/.test(arg)) && !args.includes("--registry");
  const { printed, code } = command(node, ...args, ...(needsRegistry ? ["--registry", node.schemaRegistry] : []));
  return { code: await code, ...printed };
}

async function produce(topic: string, input: string, ...args: string[]): ReturnType<typeof run> {
  await writeFile(join(directory, "input"), input);
  return run("produce", topic, "-f", join(directory, "input"), ...args);
}

test.each(["AVRO", "PROTOBUF", "JSON"])(
  "%s is written from CSV and lines, printed in every format, copied and masked",
  { tags: "slow" },
  async (topic) => {
    const table = "id,zip,active,level\n1,10115,true,HIGH\n";
    expect(await produce(topic, table, "--format", "csv", "--encode", "--key-column", "id", "--key-schema", "keys")).toMatchObject({
      code: 0,
    });
    expect(await run("consume", topic, "--decode", "--format", "csv")).toEqual({ code: 0, output: table, errors: "" });
    expect((await run("consume", topic, "--decode", "--format", "%k %S %v")).output).toMatch(/^1 (shop\.)?Person#\d+ \{"id":1,/);
    expect((await run("consume", topic)).errors).toContain("--decode");

    const wrong = await produce(
      topic,
      `${JSON.stringify(person)}\n{"id":"x","zip":"","active":true,"level":"LOW"}`,
      "--encode",
      "--ids-in-headers",
    );
    expect(wrong).toMatchObject({
      code: 1,
      errors: expect.stringMatching(/line 2: the value does not fit.*\bid\b.*\nNothing was written/),
    });
    await produce(topic, JSON.stringify(person), "--encode", "--ids-in-headers");

    const { output: decoded } = await run("consume", topic, "--decode", "--json");
    expect((await produce(`${topic}-copy`, decoded, "--format", "json")).errors).toContain("add --encode");
    await produce(`${topic}-copy`, decoded, "--format", "json", "--encode");
    const stored = async (name: string): Promise<string> => (await run("consume", name, "--format", "%k|%v|%h")).output;
    expect(await stored(`${topic}-copy`)).toBe(await stored(topic));

    const { output: captured } = await run("capture", topic, "--schemas", "--mask", "id,zip", "--mask-keys");
    await produce(`${topic}-masked`, captured, "--format", "json");
    const { output } = await run("consume", `${topic}-masked`, "--decode", "--json");
    const [first, second] = output
      .trim()
      .split("\n")
      .map((line): { key: string; value: typeof person } => JSON.parse(line));
    expect(first?.value).toEqual({ ...person, id: Number(first?.key), zip: expect.not.stringMatching(/^10115$/) });
    expect(first?.value.id).not.toBe(1);
    expect(second?.value).toEqual(first?.value);

    expect(await run("capture", topic, "--schemas", "--mask", "level")).toMatchObject({
      code: 1,
      output: "",
      errors: expect.stringMatching(/level/i),
    });
    expect(await run("capture", topic, "--mask", "zip")).toEqual({ code: 1, output: "", errors: expect.stringContaining("Add --schemas") });
  },
);

test("another Protobuf message is chosen by name, and masked by the name of its field", { tags: "slow" }, async () => {
  const args = ["--value-schema", "PROTOBUF-value@1", "--value-message"];
  expect((await produce("notes", "{}", ...args, "Memo")).errors).toContain("it has shop.Person, shop.Note");
  expect((await produce("notes", '{"long_text":"hi"}', ...args, "Note", "--dry-run")).errors).toBe(
    "1 record is valid; nothing was written\n",
  );
  await produce("notes", '{"long_text":"hi"}', ...args, "Note");
  expect((await run("consume", "notes", "--decode")).output).toBe('{"longText":"hi"}\n');
  expect((await run("capture", "notes", "--schemas", "--mask", "long_text")).output).toContain("masked-");
});

test("a record of an unknown schema is printed with a warning, and ends a masked capture", async () => {
  await produce("strange", "\0\0\0\x09\x09secret");
  expect(await run("consume", "strange", "--decode")).toEqual({
    code: 0,
    output: "\0\0\0\x09\x09secret\n",
    errors: expect.stringMatching(/offset 0 of strange\/0.*schema 2313/),
  });
  expect(await run("capture", "strange", "--schemas", "--mask", "zip")).toMatchObject({ code: 1, output: "" });
});

test("a registry that is down ends the command, and the group gets the records again", { tags: "slow" }, async () => {
  const down = createServer((_, response) => void response.writeHead(503).end()).listen(0, "127.0.0.1");
  onTestFinished(() => void down.close());
  await once(down, "listening");
  await produce("waiting", JSON.stringify(person), "--value-schema", "AVRO-value");
  const args = ["consume", "waiting", "--decode", "--group", "readers"];
  expect(await run(...args, "--registry", `http://127.0.0.1:${(down.address() as AddressInfo).port}`)).toMatchObject({
    code: 1,
    output: "",
  });
  expect(JSON.parse((await run(...args)).output)).toEqual(person);
});

test("output that keeps the branch of a union does not warn that it hides it", { tags: "slow" }, async () => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  // A process warns once of each union, so no other test may use this one.
  await new SchemaRegistry(node.schemaRegistry).register("numbers", { type: "AVRO", text: '["boolean","int","long"]', references: [] });
  await produce("numbers", '{"$type":"long","value":5}', "--value-schema", "numbers");
  expect((await run("consume", "numbers", "--decode", "--json")).output).toContain('"branches":"long"');
  await run("capture", "numbers", "--schemas");
  expect(warn.mock.calls.map(([warning]) => String(warning)).join()).not.toContain("would change the branch");
});
