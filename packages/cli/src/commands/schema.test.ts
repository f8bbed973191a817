import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Ottla, topic, type Topic } from "@ottla/client";
import { avro, jsonSchema, SchemaRegistry, toJsonSchema } from "@ottla/schemas";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { z } from "zod";
import { command } from "./command.test.kit.ts";

let node: TestNode;
let registry: SchemaRegistry;
let ottla: Ottla;
let directory: string;

beforeAll(async () => {
  node = await TestNode.start();
  registry = new SchemaRegistry(node.schemaRegistry);
  ottla = new Ottla({ bootstrap: node.bootstrap, schemaRegistry: node.schemaRegistry });
  // Within the package, so that a pulled file finds what it imports.
  const parent = join(import.meta.dirname, "../../dist");
  await mkdir(parent, { recursive: true });
  directory = await mkdtemp(join(parent, "pulled-"));
});

afterAll(async () => {
  await ottla[Symbol.asyncDispose]();
  await node[Symbol.asyncDispose]();
  await rm(directory, { recursive: true });
});

async function schema(...args: string[]): Promise<{ code: number; text: string }> {
  const url = args[0] === "copy" || args[0] === "infer" ? [] : ["--registry", node.schemaRegistry];
  const { code, printed } = command(node, "schema", ...args, ...url);
  return { code: await code, text: (printed.output + printed.errors).replaceAll(join(directory, "/"), "") };
}

async function file(name: string, content: string | Buffer | object): Promise<string> {
  const path = join(directory, name);
  await writeFile(path, typeof content === "string" || content instanceof Buffer ? content : JSON.stringify(content, null, 2));
  return path;
}

const record = (name: string, ...fields: object[]): object => ({ type: "record", name, fields });
const id = { name: "id", type: "long" };
const note = { name: "note", type: ["null", "string"], default: null };

test("a schema is checked, registered, listed and compared", async () => {
  const first = await file("first.avsc", record("Order", id));
  const wrong = await file("wrong.avsc", record("Order", id, { name: "item", type: "string" }));
  expect(await schema("check", "orders", first)).toEqual({
    code: 0,
    text: "first.avsc is valid, and would be the first version of orders-value\n",
  });
  expect((await schema("register", "orders", first)).text).toMatch(/^Registered version 1 of orders-value, id \d+\n$/);
  expect((await schema("register", "--subject", "orders-value", first)).text).toContain("Already registered as version 1");
  for (const verb of ["check", "register"])
    expect(await schema(verb, "orders", wrong)).toEqual({ code: 1, text: expect.stringContaining('Field "item" has no default') });
  await schema("register", "orders", await file("second.avsc", record("Order", id, note)));
  expect(JSON.parse((await schema("list", "orders", "--json")).text)).toMatchObject([{ version: 1 }, { version: 2, type: "AVRO" }]);
  expect((await schema("list")).text).toMatch(/orders-value +2 +\d+ +AVRO/);
  expect((await schema("diff", "orders")).text).toBe(`orders-value: version 1 -> version 2
+  note  null | string, default null

Backward: version 2 reads the records of version 1
Forward: version 1 reads the records of version 2
`);
  expect((await schema("diff", "orders", wrong)).text).toContain("Backward: wrong.avsc cannot read the records of version 2\n  Field");
  expect((await schema("pull", "orders", "--version", "1")).text).not.toContain("note");
  expect((await schema("pull", "orders", "--version=3")).text).toContain("has no version 3; it has 1, 2");
  expect((await schema("pull", "orders-value")).text).toContain("write --subject orders-value");
});

test("schema register accepts a Zod schema that a codec without autoRegister then finds, and schema diff calls its versions compatible", async () => {
  const first = z.object({ id: z.number() });
  const second = first.extend({ note: z.string().optional() });
  for (const each of [first, second]) expect((await schema("register", "zod", await file("zod.json", toJsonSchema(each)))).code).toBe(0);
  await ottla.producer().send(topic("zod", jsonSchema(second, { autoRegister: false })), { value: { id: 1 } });
  expect((await schema("diff", "zod")).text).toContain("Backward: version 2 reads the records of version 1");
});

test("files are read as people save them, or the message names the cause", async () => {
  const text = JSON.stringify({ ...record("Saved", id), doc: "thé" }, null, 2);
  const windows = text.replaceAll("\n", "\r\n");
  await schema("register", "saved", await file("saved.avsc", text));
  const utf16 = Buffer.from(`\ufeff${windows}`, "utf16le");
  for (const content of [`\ufeff${windows}`, utf16, Buffer.from(utf16).swap16(), `// A comment\n${text}`])
    expect((await schema("register", "saved", await file("saved.txt", content))).text).toContain("Already registered");
  for (const [content, message] of [
    [Buffer.from(text, "latin1"), "save it as UTF-8"],
    [utf16.subarray(2), "save it as UTF-8"],
    ['{\n"type": "string",\n}', "a comma before the closing bracket at line 3, column 1"],
    ['{"type": "string"}', "add --type"],
    [JSON.stringify({ schema: text }), "give the schema itself"],
    ["\r\n", "is empty"],
  ] as const)
    expect(await schema("check", "saved", await file("saved.txt", content))).toEqual({ code: 2, text: expect.stringContaining(message) });
});

describe("pull", () => {
  const formats = {
    avro: {
      extension: "avsc",
      reference: "shop.Address",
      address: record("shop.Address", { name: "zip", type: "int" }),
      value: { ...record("shop.Order", { name: "to", type: "Address" }), doc: "`${a}` \\ */" },
      key: record("keys.Order", { name: "id", type: "int" }),
    },
    protobuf: {
      extension: "proto",
      reference: "address.proto",
      address: 'syntax = "proto3"; message Address { int32 zip = 1; }',
      value: 'syntax = "proto3"; import "address.proto"; message Order { Address to = 1; }',
      key: 'syntax = "proto3"; message Id { int32 id = 1; }',
    },
    json: {
      extension: "json",
      reference: "address.json",
      address: { type: "object", properties: { zip: { type: "integer" } } },
      value: { title: "Order", type: "object", properties: { to: { $ref: "address.json" } } },
      key: { type: "object", properties: { id: { type: "integer" } } },
    },
  };

  test.each(Object.entries(formats))("%s: the file sends and reads after a CRLF checkout, and adds no version", async (name, format) => {
    const saved = (part: "address" | "value" | "key"): Promise<string> => file(`${part}.${format.extension}`, format[part]);
    await schema("register", "--subject", `${name}-address`, await saved("address"));
    await schema("register", `my-${name}`, await saved("value"), "--reference", `${format.reference}=${name}-address`);
    await schema("register", `my-${name}`, "--key", await saved("key"));
    const before = (await schema("list")).text;
    const out = join(directory, `${name}.ts`);
    expect((await schema("pull", `my-${name}`, "--out", out)).text).toBe(
      `Wrote ${name}.ts from version 1 of my-${name}-value and version 1 of my-${name}-key\n`,
    );
    await writeFile(out, `\ufeff${(await readFile(out, "utf8")).replaceAll("\n", "\r\n")}`);
    expect((await schema("pull", `my-${name}`, "--out", out, "--check")).code).toBe(0);

    const pulled: Topic<unknown, unknown> = (await import(out))[`my${name[0]!.toUpperCase()}${name.slice(1)}`];
    const sent = { key: { id: 1 }, value: { to: { zip: 2 } } };
    expect(await sendAndRead(pulled, sent, pulled)).toMatchObject([sent]);
    expect((await schema("list")).text).toBe(before);
  });

  test("a later Protobuf message is sent without a new version, in whichever order the references were named", async () => {
    const proto = (name: string, text: string): Promise<string> => file(name, `syntax = "proto3"; ${text}`);
    for (const name of ["A", "B"])
      await schema("register", "--subject", name, await proto("part.proto", `message ${name} { int32 n = 1; }`));
    const both = await proto("both.proto", 'package shop; import "B"; import "A"; message First { A a = 1; } message Second { B b = 1; }');
    await schema("register", "both", both, "--reference", "A", "--reference", "B");
    const out = join(directory, "both.ts");
    expect((await schema("pull", "both", "--message", "Third")).text).toContain("it has shop.First, shop.Second");
    await schema("pull", "both", "--message", "shop.Second", "--out", out);
    expect(await readFile(out, "utf8")).toContain("protobuf<Second>(");
    const pulled: Topic<unknown, unknown> = (await import(out)).both;
    expect(await sendAndRead(pulled, { value: { b: { n: 1 } } }, pulled)).toMatchObject([{ value: { b: { n: 1 } } }]);
    expect(await registry.versions("both-value")).toEqual([1]);
  });

  test("--check fails for a stale file, and no other file is overwritten", async () => {
    const out = join(directory, "default.ts");
    await schema("register", "default", await file("a.avsc", record("A", id)));
    expect(await schema("pull", "default", "--out", out, "--check")).toEqual({ code: 1, text: expect.stringContaining("does not exist") });
    await schema("pull", "default", "--out", out);
    expect(Object.keys(await import(out))).toEqual(["defaultCodec", "defaultTopic"]);
    await schema("register", "default", await file("a.avsc", record("A", id, note)));
    expect(await schema("pull", "default", "--out", out, "--check")).toEqual({
      code: 1,
      text: expect.stringContaining("does not match version 2"),
    });
    expect((await schema("pull", "default", "--out", await file("mine.ts", "export {};"))).text).toContain(
      "was not written by this command",
    );
  });
});

async function sendAndRead(
  to: Topic<unknown, unknown>,
  sent: { key?: unknown; value: unknown },
  from: Topic<unknown, unknown>,
): Promise<object[]> {
  await ottla.admin().createTopic({ name: to.name });
  await using producer = ottla.producer();
  await producer.send(to, sent);
  await using consumer = ottla.consumer({ assign: [from], until: "end", offsetReset: "earliest" });
  const read = [];
  for await (const { records } of consumer.batches()) read.push(...records);
  return read;
}

test("a newer Avro schema reads the records of an older one", async () => {
  const older = topic("evolving", avro(record("A", { name: "number", type: "int" }, { name: "dropped", type: "string" })));
  const newer = topic("evolving", avro(record("A", { ...id, aliases: ["number"] }, note)));
  expect(await sendAndRead(older, { value: { number: 1, dropped: "x" } }, newer)).toMatchObject([{ value: { id: 1, note: null } }]);
  expect((await schema("infer", "evolving")).text).toContain("They seem to have a schema already");
});

test("infer drafts a schema that can be registered", async () => {
  await ottla.admin().createTopic({ name: "page-views", partitions: 2 });
  expect((await schema("infer", "page-views")).text).toContain("has no records");
  await using producer = ottla.producer();
  for (const value of ['{"id":1,"url":"a"}', '{"id":2}', "not JSON", null]) await producer.send("page-views", { value });
  for (const name of ["draft.json", "draft.avsc"]) {
    const out = join(directory, name);
    expect((await schema("infer", "page-views", "--out", out)).text).toContain("Drafted from 2 values; 1 more were not JSON");
    expect((await schema("register", "--subject", name, out)).code).toBe(0);
  }
  expect(JSON.parse(await readFile(join(directory, "draft.json"), "utf8"))).toMatchObject({ title: "PageViews", required: ["id"] });
});

test("copy keeps ids, versions, references, configs and soft deletes, can be repeated, and stops at a conflict", async () => {
  await using other = await TestNode.start();
  const target = new SchemaRegistry(other.schemaRegistry);
  const add = (
    to: SchemaRegistry,
    subject: string,
    schema: object | string,
    references: { name: string; subject: string; version: number }[] = [],
  ): Promise<unknown> => to.register(subject, { type: "AVRO", text: JSON.stringify(schema), references });
  const state = async (of: SchemaRegistry): Promise<unknown[]> => {
    const found: unknown[] = [await of.subjects(), await of.call("GET", "/config"), await of.call("GET", "/config/a%2Fb")];
    for (const subject of await of.subjects({ deleted: true })) {
      found.push(
        await of.versions(subject).catch(() => null),
        await of.call("GET", `/mode/${encodeURIComponent(subject)}?defaultToGlobal=true`),
      );
      for (const version of await of.versions(subject, { deleted: true }))
        found.push(await of.version(subject, version, { deleted: true }));
    }
    return found;
  };
  await registry.call("PUT", "/config", { compatibility: "FULL" });
  await registry.call("PUT", "/config/a%2Fb", { compatibility: "NONE" });
  await add(registry, "z", record("Z", id));
  await add(registry, "a/b", "string");
  await add(registry, "a/b", record("A", { name: "z", type: "Z" }), [{ name: "Z", subject: "z", version: 1 }]);
  await registry.call("DELETE", "/subjects/a%2Fb/versions/1");
  await add(registry, "a/b", "string");
  await add(registry, "gone", "int");
  await registry.call("DELETE", "/subjects/gone");

  const copy = (...args: string[]): ReturnType<typeof schema> =>
    schema("copy", "--from", node.schemaRegistry, "--to", other.schemaRegistry, ...args);
  expect((await copy("--dry-run")).code).toBe(0);
  expect(await target.subjects({ deleted: true })).toEqual([]);
  expect(await copy()).toMatchObject({ text: expect.stringContaining("there already: 0"), code: 0 });
  expect(await state(target)).toEqual(await state(registry));
  expect(JSON.parse((await copy("--json")).text)).toMatchObject({ copied: 0, softDeleted: 0, configs: 0, warnings: [] });

  await add(registry, "z", record("Z", id, note));
  expect(JSON.parse((await copy("--json")).text)).toMatchObject({ copied: 1 });
  await add(registry, "here", "float");
  await add(target, "there", "double");
  expect(await copy()).toEqual({
    code: 1,
    text: expect.stringMatching(/Nothing was copied.*\n +id \d+ of version 1 of "here" is another schema/),
  });
});

test("schemas that only other registries admit are copied, pulled, read and continued", async () => {
  const city = { name: "city-name", type: "string", default: null };
  const row = (...fields: object[]): object => ({ ...record("Row-1", ...fields), namespace: "shop-db.public" });
  const first = await file("row.avsc", row(city));
  expect(await schema("register", "rows", first)).toEqual({ code: 1, text: expect.stringContaining('its part "shop-db"') });

  await using source = await TestNode.start();
  const old = new SchemaRegistry(source.schemaRegistry);
  await old.call("PUT", "/mode", { mode: "IMPORT" });
  await old.register("rows-value", { type: "AVRO", text: JSON.stringify(row(city)), references: [] }, { id: 7001, version: 1 });
  expect(await schema("copy", "--from", source.schemaRegistry, "--to", node.schemaRegistry)).toMatchObject({ code: 0 });
  expect(JSON.parse((await registry.schema(7001)).text)).toEqual(row(city));

  const out = join(directory, "rows.ts");
  await schema("pull", "rows", "--out", out);
  expect(await readFile(out, "utf8")).toContain('export interface Row1 {\n  "city-name": string;');
  const { rows } = (await import(out)) as { rows: Topic<unknown, string> };
  await ottla.producer().send(rows, { value: { "city-name": "Oslo" } });
  const values: unknown[] = [];
  for await (const { value } of ottla.consumer({ assign: [rows], offsetReset: "earliest", until: "end" })) values.push(value);
  expect(values).toEqual([{ "city-name": "Oslo" }]);

  expect((await schema("register", "rows", await file("row2.avsc", row(city, note)))).text).toContain("Registered version 2");
  expect((await schema("diff", "rows")).text).toContain("+  note");
});

test("a second schema for keys comes with a warning", async () => {
  expect((await schema("register", "keyed", "--key", await file("key1.avsc", record("Key", id)))).text).not.toContain("Warning");
  expect((await schema("register", "keyed", "--key", await file("key2.avsc", record("Key", id, note)))).text).toContain("other partitions");
});
