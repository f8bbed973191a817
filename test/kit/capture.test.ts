import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { type RegistrySchema, type SchemaReference, SchemaRegistry } from "@ottla/schemas";
import { startCluster } from "@ottla/test";
import { afterAll, beforeAll, expect, test } from "vitest";
import { ottla } from "../command/ottla.ts";

let directory: string;
beforeAll(async () => void (directory = await mkdtemp(join(tmpdir(), "ottla-capture-"))));
afterAll(() => rm(directory, { recursive: true }));

test("what was captured comes back with its partitions, order, times and bytes", async () => {
  const file = join(directory, "orders.jsonl");
  await using production = await startCluster({ topics: [{ name: "orders", partitions: 3 }] });
  const timestamp = 1_700_000_000_000;
  await production.send("orders", [
    ...Array.from({ length: 20 }, (_, id) => ({ key: `customer-${id % 5}`, value: { id }, timestamp: timestamp + id })),
    { value: '{\n  "pretty": true }\n', headers: { source: "shop" }, timestamp: timestamp + 50 },
    { value: Uint8Array.of(0xff, 0), timestamp: timestamp + 51 },
    { value: "too late", timestamp: timestamp + 1000 },
  ]);
  const args = ["capture", "orders", "-b", production.bootstrap.join(), "--until", `@${timestamp + 1000}`, "--out", file];
  expect(await ottla(args)).toMatchObject({ code: 0, stderr: `22 records in ${file}\n` });

  await using copy = await startCluster();
  expect(await copy.load(file)).toBe(22);
  const expected = (await production.received("orders")).filter(({ value }) => value !== "too late");
  const withoutOffset = ({ offset: _, ...record }: (typeof expected)[number]): object => record;
  expect((await copy.received("orders", 22)).map(withoutOffset)).toEqual(expected.map(withoutOffset));
});

test("a key goes to the same partition after a load as before, also if the file has nothing of the last partitions", async () => {
  const file = join(directory, "few.jsonl");
  await using production = await startCluster({ topics: [{ name: "orders", partitions: 6 }] });
  const records = Array.from({ length: 20 }, (_, id) => ({ key: `customer-${id}`, value: "tea" }));
  const partitions = (await production.send("orders", records)).map(({ partition }) => partition);
  const { stdout } = await ottla(["capture", "orders", "-b", production.bootstrap.join()]);
  await writeFile(file, stdout.replaceAll(/^.*"partition":[45].*\n/gm, ""));

  await using copy = await startCluster();
  expect(await copy.load(file)).toBeLessThan(20);
  expect((await copy.send("orders", records)).map(({ partition }) => partition)).toEqual(partitions);
});

test("old loaded records do not expire, a topic's own retention.ms rejects them, and the default retention applies again after a reset", async () => {
  const file = join(directory, "old.jsonl");
  const timestamp = Date.now() - 40 * 86_400_000;
  await writeFile(file, ["orders", "clicks"].map((topic) => `${JSON.stringify({ topic, timestamp, value: "old" })}\n`).join(""));
  await using cluster = await startCluster({ topics: ["orders", { name: "clicks", configs: { "retention.ms": "86400000" } }] });
  await expect(cluster.load(file)).rejects.toThrow("topic clicks would delete at once");
  await writeFile(file, JSON.stringify({ topic: "orders", timestamp, value: "old" }));
  await cluster.load(file);
  await cluster.passTime("1s");
  expect(await cluster.received("orders")).toMatchObject([{ value: "old", timestamp }]);
  expect(await cluster.received("clicks")).toEqual([]);

  await cluster.reset();
  await cluster.send("orders", { value: "new" });
  await cluster.passTime("8d");
  expect(await cluster.received("orders")).toEqual([]);
});

test("a span of time goes by the times of the records, not by when their transactions ended", async () => {
  await using production = await startCluster({ topics: [{ name: "orders", partitions: 1 }] });
  await using client = new Ottla({ bootstrap: production.bootstrap });
  await using producer = client.producer({ transactionalId: "backfill" });
  const start = Date.now() - 3_600_000;
  for (let id = 0; id < 6; id++) await producer.transaction((tx) => tx.send("orders", { value: String(id), timestamp: start + id }));
  const span = ["--from", `@${start + 2}`, "--until", `@${start + 5}`];
  const { stdout } = await ottla(["capture", "orders", "-b", production.bootstrap.join(), ...span]);
  expect(stdout.match(/"value":\d/g)).toEqual(['"value":2', '"value":3', '"value":4']);
});

test("a capture that fails before its first record leaves the former file, and one without records empties it", async () => {
  const file = join(directory, "former.jsonl");
  await writeFile(file, "former\n");
  await using production = await startCluster({ topics: ["orders"] });
  const options = ["-b", production.bootstrap.join(), "--out", file];
  expect((await ottla(["capture", "ordres", ...options])).code).not.toBe(0);
  expect(await readFile(file, "utf8")).toBe("former\n");
  expect((await ottla(["capture", "orders", ...options])).code).toBe(0);
  expect(await readFile(file, "utf8")).toBe("");
});

test("a line that was edited wrongly is named", async () => {
  const file = join(directory, "edited.jsonl");
  await writeFile(file, '{"topic":"orders","value":"tea"}\n\n{"topic":"orders","value":"coffee"\n');
  await using cluster = await startCluster();
  await expect(cluster.load(file)).rejects.toThrow(`${file}, line 3 is not valid JSON`);
  await writeFile(file, '{"value":"tea"}\n');
  await expect(cluster.load(file)).rejects.toThrow(`${file}, line 1 names no topic`);
  expect(await readFile(file, "utf8")).toBe('{"value":"tea"}\n');
});

test.each([
  { saved: "with a byte-order mark", encoded: (text: string) => Buffer.from(`\uFEFF${text}`) },
  { saved: "as UTF-16", encoded: (text: string) => Buffer.from(`\uFEFF${text}`, "utf16le") },
])("a file that Windows has saved $saved is read as it is meant", async ({ encoded }) => {
  const file = join(directory, "windows.jsonl");
  await writeFile(file, encoded('{"topic":"orders","value":"café"}\r\n'));
  await using cluster = await startCluster();
  await cluster.load(file);
  expect(await cluster.received("orders", 1)).toMatchObject([{ value: "café" }]);
});

test("a file in an encoding that nobody can tell is refused", async () => {
  const file = join(directory, "latin1.jsonl");
  await writeFile(file, Buffer.from('{"topic":"orders","value":"café"}\n', "latin1"));
  await using cluster = await startCluster();
  await expect(cluster.load(file)).rejects.toThrow("save it as UTF-8");
});

test("masked Avro records are loaded with their schemas into a registry that gives other ids", async () => {
  const file = join(directory, "people.jsonl");
  const avro = (schema: unknown, references: SchemaReference[] = []): RegistrySchema => ({
    type: "AVRO",
    text: JSON.stringify(schema),
    references,
  });
  const fields = (types: object): object[] => Object.entries(types).map(([name, type]: [string, unknown]) => ({ name, type }));
  await using production = await startCluster();
  const registry = new SchemaRegistry(production.schemaRegistry);
  await registry.register("address", avro({ type: "record", name: "Address", fields: fields({ street: "string" }) }));
  const [born, token] = [
    { type: "int", logicalType: "date" },
    { type: "string", logicalType: "uuid" },
  ];
  const person = { type: "record", name: "Person", fields: fields({ id: "long", born, token, address: "Address" }) };
  await registry.register("people-value", avro(person, [{ name: "Address", subject: "address", version: 1 }]));
  const value = { id: 2n ** 60n + 1n, born: "1950-02-03", token: "00000000-0000-4000-8000-000000000000", address: { street: "Elm" } };
  await production.send("people", { value }, { encode: true });
  await production.send("people", { value }, { encode: true, idsInHeaders: true });
  await expect(production.send("people", { value: { ...value, id: "x" } }, { encode: true })).rejects.toThrow(/Record 1.*\bid\b/);
  expect(await production.received("people", 2, { decode: true })).toMatchObject([{ value }, { value }]);
  expect((await production.received("people"))[0]?.value).toBeInstanceOf(Buffer);
  const args = ["capture", "people", "-b", production.bootstrap.join(), "--registry", production.schemaRegistry, "--out", file];
  expect(await ottla([...args, "--schemas", "--mask", "born,token,address"])).toMatchObject({ code: 0, stderr: `2 records in ${file}\n` });

  await using copy = await startCluster({ users: { ann: { read: ["people"], write: ["people"] } } });
  await new SchemaRegistry({ url: copy.schemaRegistry, username: "ann", password: copy.login("ann").password }).register(
    "people-value",
    avro("string"),
  );
  expect(await copy.load(file)).toBe(2);
  const masked = {
    value: {
      id: value.id,
      born: expect.not.stringContaining(value.born),
      token: expect.not.stringContaining(value.token),
      address: { street: expect.stringMatching(/^masked-/) },
    },
    valueSchema: { id: 3, name: "Person" },
  };
  expect(await copy.received("people", 2, { decode: true })).toMatchObject([masked, masked]);
});
