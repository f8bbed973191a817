import { Readable } from "node:stream";
import { inputRecords } from "@ottla/records";
import { expect, test } from "vitest";
import { failureOf, urlWording } from "./reply.ts";
import { writeOptionsOf } from "../writing/write-format.ts";

/** The hints about a body, followed by the error. */
async function messagesAbout(query: string, body: string): Promise<(string | undefined)[]> {
  const messages: string[] = [];
  try {
    const { format } = writeOptionsOf(new URLSearchParams(query), "text/csv");
    const source = { name: "the request", bytes: Readable.from([Buffer.from(body)]) };
    for await (const _ of inputRecords([source], format, new AbortController().signal, (text) => messages.push(text), urlWording));
    return messages;
  } catch (error) {
    return [...messages, failureOf(error)?.message];
  }
}

test.each([
  ["", "a,a\n1,2\n", "name them all with columns and leave out the header with lines=2-"],
  ["", "a,b\n", "give the names with columns"],
  ["format=json", '{"value":1}\n{"other":2}', "use format=json-values"],
  ["", 'a,b\n1,2"\n', "add quotes=false"],
  ["lines=x", "", 'lines is "x"'],
])("errors and hints name the parameters of the URL (%j, %j)", async (query, body, text) => {
  const messages = await messagesAbout(query, body);
  expect(messages).toEqual([expect.stringContaining(text)]);
  expect(messages[0]).not.toContain("--");
});

test("data that looks like an option is quoted unchanged", async () => {
  expect(await messagesAbout("key-column=id", "--dry run,b\n1,2\n")).toEqual([expect.stringContaining("it has --dry run, b")]);
});
