import { writeFile } from "node:fs/promises";
import { join } from "node:path";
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

test(
  "produce names a line that the topic rejects, and resuming with the suggested --lines loses and duplicates nothing",
  { tags: "slow" },
  async () => {
    const lines = Array.from({ length: 5_000 }, (_, at) => `line ${at + 1}`);
    lines[1000] = "x".repeat(1_200_000);
    const failed = await produce("long", lines.join("\n"));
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

test("a line that is not a record can be left out afterwards", async () => {
  const input = "a=1\nb\nc=3\n";
  expect(await produce("keyed", input, "-k", "=")).toMatchObject({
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
    stderr: expect.stringContaining("--delimiter goes with --format csv, not with value"),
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
