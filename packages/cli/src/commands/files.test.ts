import { execFileSync } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { partitionOfKey } from "@ottla/protocol";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { command } from "./command.test.kit.ts";

let node: TestNode;

beforeAll(async () => void (node = await TestNode.start()));
afterAll(() => node[Symbol.asyncDispose]());

interface Outcome {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

async function ottla(...args: string[]): Promise<Outcome> {
  const { code, printed } = command(node, ...args);
  return { code: await code, stdout: printed.output, stderr: printed.errors };
}

async function produce(topic: string, input: string | Uint8Array, ...options: string[]): Promise<Outcome> {
  const file = join(node.directory, "input");
  await writeFile(file, input);
  return await ottla("produce", topic, "--file", file, ...options);
}

/** Like `produce`, from input that can be read only once. */
async function produceFromPipe(topic: string, input: string, ...options: string[]): Promise<Outcome> {
  const pipe = join(node.directory, `pipe-${topic}`);
  execFileSync("mkfifo", [pipe]);
  // A command that fails closes the pipe before its end.
  const fed = writeFile(pipe, input).catch(() => {});
  const [outcome] = await Promise.all([ottla("produce", topic, "--file", pipe, ...options), fed]);
  return outcome;
}

test("consume --json piped into produce copies every field of each record to a new topic", async () => {
  const records = [
    '"partition":0,"offset":0,"timestamp":-1,"key":"","value":null,"headers":[["h",null],["h",""],["h","1.0"]]}\n',
    '"partition":0,"offset":1,"timestamp":1,"key":null,"value":"\ufeff\\u0000\\r\\n"}\n',
    '"partition":2,"offset":0,"timestamp":978307200000,"key":{"base64":"/w=="},"value":{"base64":"AP8="}}\n',
    '"partition":2,"offset":1,"timestamp":2,"key":"9007199254740993","value":"{\\"price\\":10.00}"}\n',
  ];
  const printed = (topic: string): string[] => records.map((record) => `{"topic":"${topic}",${record}`);
  expect(await produce("copy", printed("original").join(""), "--format", "json")).toMatchObject({ code: 0 });
  const { stdout } = await ottla("consume", "copy", "--json");
  expect(stdout.split(/(?<=\n)/).toSorted()).toEqual(printed("copy"));
});

test.skipIf(process.platform === "win32")(
  "produce names a line that the topic rejects, and resuming with the suggested --lines loses and duplicates nothing",
  { tags: "slow" },
  async () => {
    const lines = Array.from({ length: 5_000 }, (_, at) => `line ${at + 1}`);
    lines[1000] = "x".repeat(1_200_000);
    const failed = await produceFromPipe("long", lines.join("\n"));
    expect(failed).toMatchObject({ code: 1, stderr: expect.stringContaining("Earlier lines that were not stored: 1001;") });
    const rest = /repeat the command with --lines (\d+-)\./.exec(failed.stderr)?.[1] ?? "";
    expect(await produce("long", lines.join("\n"), "--lines", rest)).toMatchObject({ code: 0 });
    const { stdout } = await ottla("consume", "long");
    const stored = stdout.trimEnd().split("\n");
    // The lists are not compared directly, because printing the difference of thousands of lines would take minutes.
    expect({ count: stored.length, firstWrong: lines.toSpliced(1000, 1).find((line, at) => line !== stored[at]) }).toEqual({
      count: 4_999,
    });
  },
);

test.each([
  ["line", "a=1\nb\n", ["-k", "="]],
  ["csv", "id,tea\n1,assam\n2,sencha,green\n", []],
  ["json", '{"id":1}\n{"id":\n', []],
  ["json-values", '{"id":1}\n{"id":\n', []],
])("a file in the format %s with a broken line writes nothing, and creates no topic", async (format, input, options) => {
  const outcome = await produce(`broken-${format}`, input, "--format", format, ...options);
  expect(outcome).toMatchObject({ code: 1, stderr: expect.stringMatching(/line \d.*\nNothing was written/) });
  expect(await node.ottla.admin().listTopics()).not.toContain(`broken-${format}`);
});

test("a file with a record that is too large for a new topic writes nothing", async () => {
  const outcome = await produce("too-large", `short\n${"x".repeat(1_200_000)}\n`);
  expect(outcome).toMatchObject({ code: 1, stderr: expect.stringMatching(/Line 2 .*\nNothing was written/) });
});

test("a file with a record that the topic would reject writes nothing", async () => {
  await node.ottla.admin().createTopic({ name: "strict", configs: { "cleanup.policy": "compact", "max.message.bytes": "1000" } });
  const first = '{"key":"a","value":1}\n';
  expect((await produce("strict", `${first}{"value":2}`, "--format", "json")).stderr).toContain("Line 2 has no key");
  const large = JSON.stringify({ key: "b", value: "x".repeat(2000) });
  expect((await produce("strict", first + large, "--format", "json")).stderr).toContain("takes at most 1000");
  expect((await ottla("consume", "strict")).stdout).toBe("");
  expect(await produce("strict", first + large, "--format", "json", "-z", "gzip")).toMatchObject({ code: 0 });
});

test.skipIf(process.platform === "win32")("a line of a pipe that is not a record can be left out afterwards", async () => {
  const input = "a=1\nb\nc=3\n";
  expect(await produceFromPipe("keyed", input, "-k", "=")).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/line 2 has no key.*\n.*--lines 2-\n$/),
  });
  await produce("keyed", input, "-k", "=", "--lines", "3-");
  expect(await ottla("consume", "keyed", "--format", "%k\\t%v\\n")).toMatchObject({ stdout: "a\t1\nc\t3\n" });
});

test("CSV comes out as it went in", async () => {
  const table = '2019,name,comment\n1460323737035677698,"M\u00fcller, Anna","two\nlines ""quoted"""\n10.00,Li,\n';
  expect(await produce("table", table, "--format", "csv", "--key-column", "name")).toMatchObject({ code: 0 });
  expect(await ottla("consume", "table", "--format", "csv")).toMatchObject({ code: 0, stdout: table });
  expect(await ottla("consume", "table", "--format", "csv", "--columns", "name")).toMatchObject({
    stdout: 'name\n"M\u00fcller, Anna"\nLi\n',
  });
});

test("a spreadsheet gets no formula, and the exact CSV comes with a warning", async () => {
  const texts = ["=1+1", "+A1", "-2+3", "@SUM(A1)", "\t=1", "\uff1d1", "-5", -1.5, "a=b"];
  await node.ottla.producer().sendAll(
    "formulas",
    texts.map((text) => ({ partition: 0, value: JSON.stringify({ "=name": text }) })),
  );
  expect(await ottla("consume", "formulas", "--format", "spreadsheet")).toEqual({
    code: 0,
    stdout: `'=name\n'=1+1\n'+A1\n'-2+3\n'@SUM(A1)\n"'\t=1"\n'\uff1d1\n-5\n-1.5\na=b\n`,
    stderr: "",
  });
  const exact = await ottla("consume", "formulas", "--format", "csv");
  expect(exact.stdout).toBe('=name\n=1+1\n+A1\n-2+3\n@SUM(A1)\n"\t=1"\n\uff1d1\n-5\n-1.5\na=b\n');
  expect(exact.stderr.match(/--format spreadsheet/g)).toHaveLength(1);
});

test("the suggested --columns option shell-quotes field names that come from records", async () => {
  const values = ['{"id":1}', '{"id":2,"a;touch x":3}'];
  await node.ottla.producer().sendAll(
    "columns",
    values.map((value) => ({ partition: 0, value })),
  );
  expect((await ottla("consume", "columns", "--format", "csv")).stderr).toContain("--columns 'id,a;touch x'");
});

test("CSV is written with the delimiter that it was read with", async () => {
  const table = 'id;comment\n"1,5";"a;b"\n"";""\n2;" c"\n';
  expect(await produce("semicolons", table, "--format", "csv")).toMatchObject({ code: 0 });
  expect(await ottla("consume", "semicolons", "--format", "csv", "--delimiter", ";")).toMatchObject({ code: 0, stdout: table });
  expect(await ottla("consume", "semicolons", "--format", "csv", "--delimiter", "\\t", "--count", "1")).toMatchObject({
    stdout: 'id\tcomment\n"1,5"\t"a;b"\n',
  });
});

test("a delimiter that CSV cannot have, or that has no use, is refused", async () => {
  expect(await ottla("consume", "semicolons", "--format", "csv", "--delimiter", "")).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('--delimiter is ""; expected text without quotes and line breaks'),
  });
  expect(await produce("semicolons", "a\n", "--format", "csv", "--delimiter", "\\n")).toMatchObject({ code: 2 });
  expect(await ottla("consume", "semicolons", "--delimiter", ";")).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('--delimiter has no effect with --format "value"; it needs --format csv'),
  });
});

test("a single column of CSV is read again, whatever is in its texts", async () => {
  const texts = ["a; b", "", "c | d", "e\rf", " g", '"h"'];
  await produce("texts", texts.map((text) => `${JSON.stringify({ value: JSON.stringify({ text }) })}\n`).join(""), "--format", "json");
  const { stdout } = await ottla("consume", "texts", "--format", "csv");
  expect(await produce("texts-again", stdout, "--format", "csv")).toMatchObject({ code: 0 });
  const again = await ottla("consume", "texts-again");
  expect(again.stdout).toBe(texts.map((text) => `${JSON.stringify({ text })}\n`).join(""));
});

test("records that do not fit into the columns end CSV with what to do", { tags: "slow" }, async () => {
  await produce("mixed", '{"id":1460323737035677698,"tags":["a", 1.0]}\n{"id":null,"name":"x"}\nplain\n');
  expect(await ottla("consume", "mixed", "--format", "csv")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(
      "offset 1 of mixed/0 has \"name\", for which there is no column; name all columns: --columns 'id,tags,name'",
    ),
  });
  expect(await ottla("consume", "mixed", "--format", "csv", "--columns", "id,tags", "--to", "2")).toMatchObject({
    stdout: 'id,tags\n1460323737035677698,"[""a"", 1.0]"\n"",""\n',
  });
  expect(await ottla("consume", "mixed", "--format", "csv", "--from", "2")).toMatchObject({
    stderr: expect.stringContaining("offset 2 of mixed/0 is not a JSON object"),
  });
});

test.each([
  ["produce --format json -k :", "--key-separator has no effect"],
  ["produce --format csv -k :", "--key-separator has no effect"],
  ["produce --format json --columns a", "--columns has no effect"],
  ["produce --format csv --decimal comma", "--decimal has no effect"],
  ["produce --key-schema 1", "--key-schema has no effect"],
  ["produce --timestamps keep", "--timestamps has no effect"],
  ["produce --registry http://localhost:1", "--registry has no effect"],
  ["produce --acks 0 --print-offsets", "--print-offsets has no effect"],
  ["consume --follow --to 5", "--to has no effect"],
  ["consume --json --format csv", "--format has no effect"],
])("ottla %s is rejected, because an option has no effect", async (line, message) => {
  const [name = "", ...options] = line.split(" ");
  const outcome = name === "produce" ? await produce("unused", "", ...options) : await ottla(name, "unused", ...options);
  expect(outcome).toMatchObject({ code: 2, stderr: expect.stringContaining(message) });
});

test.each([
  "produce --no-quotes --no-numbers",
  "produce --timestamps now --repartition",
  "produce --format json --timestamps now",
  "consume --key-type long",
  "consume --format %o --value-type long",
  "consume --registry-user ann",
  "consume --from 2001-03",
])("ottla %s runs, because its result is what the options ask for", async (line) => {
  const [name = "", ...options] = line.split(" ");
  expect(await produce("harmless", "1\n", ...(name === "produce" ? options : []))).toMatchObject({ code: 0 });
  if (name === "consume") expect(await ottla(name, "harmless", ...options)).toMatchObject({ code: 0 });
});

const DAY_MS = 86_400_000;
const exported = (ageDays: number, partition = 0, key: string | null = null): string =>
  `${JSON.stringify({ topic: "ledger", partition, offset: 0, timestamp: Date.now() - ageDays * DAY_MS, key, value: "entry" })}\n`;

async function retentionOf(topic: string): Promise<unknown> {
  const [described] = await node.ottla.admin().describeConfigs([{ topic }], { names: ["retention.ms"] });
  return described?.configs[0]?.value;
}

test.each([
  ["month-old-copy", exported(30)],
  ["fresh-copy", exported(0)],
  ["old-records", '{"key":"k","value":1,"timestamp":978307200000}'],
])("the topic %s, which an import creates, keeps its records for ever", async (topic, input) => {
  expect(await produce(topic, input, "--format", "json")).toMatchObject({ code: 0, stderr: expect.stringContaining("retention.ms=-1") });
  expect(await retentionOf(topic)).toBe("-1");
});

test("a topic that an import of new records creates has the default retention", async () => {
  await produce("new-records", JSON.stringify({ key: "k", value: 1, timestamp: Date.now(), partition: 2 }), "--format", "json");
  expect(await retentionOf("new-records")).toBe(String(7 * DAY_MS));
});

test("an import into a topic whose retention would delete one of its records writes nothing, and says what to do", async () => {
  await node.ottla.admin().createTopic({ name: "weekly" });
  const input = exported(0) + exported(30);
  expect(await produce("weekly", input, "--format", "json")).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/Line 2 .*retention.*ottla topic alter weekly --set retention.ms=-1.*--timestamps now/),
  });
  expect((await ottla("consume", "weekly")).stdout).toBe("");
  expect(await produce("weekly", input, "--format", "json", "--timestamps", "now")).toMatchObject({ code: 0 });
  expect((await ottla("consume", "weekly", "--from", "-1h")).stdout).toBe("entry\nentry\n");
  expect(await produce("weekly", input, "--format", "json", "--timestamps", "keep")).toMatchObject({ code: 0 });
});

test("--dry-run rejects what the import would reject, and creates no topic", async () => {
  await node.ottla.admin().createTopic({ name: "dry-weekly" });
  const dryRun = (topic: string): Promise<Outcome> => produce(topic, exported(30), "--format", "json", "--dry-run");
  expect(await dryRun("dry-weekly")).toMatchObject({ code: 1, stderr: expect.stringContaining("would delete at once") });
  expect(await dryRun("dry-missing")).toMatchObject({ code: 0, stderr: expect.stringContaining("1 record is valid") });
  expect((await ottla("topic", "list")).stdout).not.toContain("dry-missing");
});

test("an import of keyed, exported records hints that the new topic is not compacted", async () => {
  expect((await produce("table-export", exported(0, 0, "k"), "--format", "json")).stderr).toContain("--set cleanup.policy=compact");
});

test("an old record at the end of a long file stops the import before anything is written", { tags: "slow" }, async () => {
  await node.ottla.admin().createTopic({ name: "long-weekly" });
  expect(await produce("long-weekly", exported(0).repeat(12_000) + exported(30), "--format", "json")).toMatchObject({ code: 1 });
  expect((await ottla("consume", "long-weekly")).stdout).toBe("");
});

test("old records may be imported into a compacted topic, which has no retention", async () => {
  await node.ottla.admin().createTopic({ name: "table-copy", configs: { "cleanup.policy": "compact" } });
  const outcome = await produce("table-copy", exported(30, 0, "k"), "--format", "json");
  expect(outcome).toMatchObject({ code: 0, stderr: expect.not.stringContaining("retention") });
});

test("a copy gets the partitions that its keys need, although the last partition of the original is empty", async () => {
  const keys = Array.from({ length: 40 }, (_, at) => `customer-${at}`).map((key) => [partitionOfKey(Buffer.from(key), 6), key] as const);
  const lines = keys.flatMap(([partition, key]) => (partition === 5 ? [] : exported(0, partition, key)));
  await produce("six", lines.join(""), "--format", "json");
  expect((await node.ottla.admin().describeTopics(["six"]))[0]?.partitions).toHaveLength(6);
});

test("a topic with one partition takes the exported records of all partitions, in order", async () => {
  await node.ottla.admin().createTopic({ name: "single", partitions: 1 });
  expect(await produce("single", exported(0, 2, "a") + exported(0, 0, "b"), "--format", "json")).toMatchObject({ code: 0 });
  expect((await ottla("consume", "single", "--format", "%k")).stdout).toMatch(/^a\s?b\s?$/);
});

test("with --repartition, the keys of exported records choose their partitions", async () => {
  await node.ottla.admin().createTopic({ name: "halves", partitions: 2 });
  expect(await produce("halves", exported(0, 5, "a"), "--format", "json", "--repartition")).toMatchObject({ code: 0 });
  expect((await ottla("consume", "halves", "--json")).stdout).toContain(`"partition":${partitionOfKey(Buffer.from("a"), 2)},`);
});

test("a copy into a topic with too few partitions writes nothing", async () => {
  await node.ottla.admin().createTopic({ name: "narrow", partitions: 2 });
  const input = exported(0) + exported(0, 3);
  expect(await produce("narrow", input, "--format", "json")).toMatchObject({ code: 1, stderr: expect.stringContaining("--partitions 4") });
  expect((await ottla("consume", "narrow")).stdout).toBe("");
});

test("--dry-run rejects a record that is too large or lacks a key", async () => {
  await node.ottla.admin().createTopic({ name: "dry-strict", configs: { "cleanup.policy": "compact", "max.message.bytes": "1000" } });
  expect(await produce("dry-strict", "a", "--dry-run")).toMatchObject({ code: 1, stderr: expect.stringContaining("Line 1 has no key") });
  expect((await produce("dry-strict", `a=${"x".repeat(2000)}`, "-k", "=", "--dry-run")).stderr).toContain("takes at most 1000");
});
