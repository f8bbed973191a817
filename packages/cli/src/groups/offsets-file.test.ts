import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { offsetsCsv, readOffsetsFile } from "./offsets-file.ts";

let directory: string;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "ottla-offsets-"));
});

afterAll(() => rm(directory, { recursive: true }));

async function read(content: string | Uint8Array): Promise<unknown> {
  const path = join(directory, "offsets.csv");
  await writeFile(path, content);
  return await readOffsetsFile(path, "billing").catch((error: Error) => error.message.replace(path, "FILE"));
}

const offsets = [
  { topic: "orders", partition: 0, offset: 12 },
  { topic: "orders", partition: 1, offset: 7 },
];

test.each([
  ["written here", offsetsCsv(offsets)],
  ["with a header, between semicolons", "sep=;\r\nTopic;Partition;New offset\r\norders;0;12\r\norders;1;7\r\n;;\r\n"],
  ["with a title above the header and a column more", "Offsets of billing,,,\n\ntopic,note,partition,offset\norders,,0,12\norders,,1,7\n"],
  ["in UTF-16", Buffer.from(`\ufefftopic\tpartition\toffset\norders\t0\t12\norders\t1\t7\n`, "utf16le")],
  ["of several groups", "billing,orders,0,12\nshipping,orders,0,99\nbilling,orders,1,7\n"],
  ["with quotes and floating-point numbers", '"orders","0.0","12.0"\n"orders","1.0","7.0"\n'],
])("a file %s is read", async (_, content) => {
  expect(await read(content)).toEqual(offsets);
});

test.each([
  ["orders,0,1.2E+05\n", 'Line 1 of FILE has the offset "1.2E+05"; a spreadsheet has rounded it'],
  ["orders,0,12\norders,1,\n", "Line 2 of FILE has 2 columns and line 1 has 3; a row is topic,partition,offset"],
  ['orders,0,"1,200"\n', 'Line 1 of FILE has the offset "1,200"; expected a whole number without separators'],
  ["orders,0,1\norders,0,2\n", "Line 2 of FILE names orders-0 again, after line 1"],
  ["Offsets of billing\norders,0,1\n", 'Line 1 of FILE is "Offsets of billing", with 1 column'],
  ["topic,partition\norders,0\n", 'FILE has no column "offset"; it has topic, partition'],
  ["shipping,orders,0,1\n", 'FILE has no rows for group "billing", only for shipping'],
  ["PK\u0003\u0004…", "FILE is a spreadsheet workbook; save it as CSV"],
  ["o\0r\0d\0", "Cannot read FILE as CSV: it is not text in UTF-8; save it as UTF-8"],
  ["", "FILE has no offsets"],
])("%j is refused by name", async (content, message) => {
  expect(await read(content)).toContain(message);
});
