import { Ottla } from "@ottla/client";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { run } from "../program.ts";

const COUNT = Buffer.from("0000000000000041", "hex");
let node: TestNode;

beforeAll(async () => {
  node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  await ottla.producer().sendAll("counts", [
    { key: Buffer.from("00000007", "hex"), value: COUNT, partition: 0 },
    { key: Buffer.from("00000008", "hex"), value: null, partition: 0 },
  ]);
});

afterAll(() => node[Symbol.asyncDispose]());

const consume = consumeTopic.bind(null, "counts");

async function consumeTopic(topic: string, to: "terminal" | "pipe", ...args: string[]): Promise<{ output: string; errors: string }> {
  const printed = { output: "", errors: "" };
  const terminal = {
    interactive: false,
    showsOutput: to === "terminal",
    write: async (text: string | Uint8Array) => void (printed.output += Buffer.from(text).toString()),
    error: (text: string) => void (printed.errors += text),
  };
  const env = { OTTLA_BOOTSTRAP: node.bootstrap.join() };
  expect(await run(["consume", topic, ...args], { terminal, env, signal: new AbortController().signal })).toBe(0);
  return printed;
}

test("a terminal shows Java's numbers, and names the guess", { tags: "slow" }, async () => {
  const { output, errors } = await consume("terminal", "--format", "%k=%v\\n");
  expect(output).toBe("7=65\n8=\n");
  expect(errors).toMatch(/keys of counts seem to have the type integer.*\n.*values of counts seem to have the type long/);
});

test("a pipe, --json and --value-type bytes get the stored bytes instead of a guessed number", async () => {
  const stored = `${COUNT.toString()}\n\n`;
  expect(await consume("pipe")).toEqual({ output: stored, errors: expect.stringContaining("--value-type long") });
  expect(await consume("terminal", "--value-type", "bytes")).toEqual({ output: stored, errors: "" });
  expect((await consume("terminal", "--json")).output).toContain(`"value":${JSON.stringify(COUNT.toString())}`);
});

test("a type that is named applies in a pipe, and what has another length is printed as stored, with a warning", async () => {
  const { output, errors } = await consume("pipe", "--format", "%k=%v\\n", "--key-type", "uuid", "--value-type", "long");
  expect(output).toBe("\0\0\0\x07=65\n\0\0\0\x08=\n");
  expect(errors).toMatch(/^Warning: the key at offset 0 of counts\/0 has 4 bytes, so it is no uuid.*\n$/);
});

test("eight bytes that begin with a schema id are no number, and get the hint to decode them", async () => {
  const value = Buffer.from("0000000001020204", "hex");
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  await ottla.producer().send("rows", { key: value, value });
  expect(await consumeTopic("rows", "terminal")).toEqual({
    output: `${value.toString()}\n`,
    errors: expect.stringMatching(/^Hint: .*--decode.*\n$/),
  });
});
