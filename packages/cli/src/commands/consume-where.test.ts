import { SchemaRegistry } from "@ottla/schemas";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { command } from "./command.test.kit.ts";

let node: TestNode;

beforeAll(async () => {
  node = await TestNode.start();
  await send("orders", ...[5, 200, 7, 300, 400, 9].map((total) => JSON.stringify({ total })));
});
afterAll(() => node[Symbol.asyncDispose]());

async function send(topic: string, ...values: (string | Uint8Array)[]): Promise<void> {
  await node.ottla.producer().sendAll(
    topic,
    values.map((value) => ({ partition: 0, value })),
  );
}

async function consume(...args: string[]): Promise<{ code: number; output: string; errors: string }> {
  const { printed, code } = command(node, "consume", ...args);
  return { code: await code, ...printed };
}

const large = ["orders", "--where", "value.total>100"];

test("--where prints the records that match all conditions, in any format", async () => {
  expect(await consume(...large, "--format", "csv")).toEqual({ code: 0, output: "total\n200\n300\n400\n", errors: "" });
  expect((await consume(...large, "--where", "offset<4", "--format", "%o ")).output).toBe("1 3 ");
});

test("--where says so if nothing matches, as with a misspelled field", async () => {
  expect(await consume("orders", "--where", "value.totl>100")).toEqual({
    code: 0,
    output: "",
    errors: "Searched 6 records; none matches --where\n",
  });
});

test("--count counts the matches, and a group resumes after the last record that was searched", { tags: "slow" }, async () => {
  const inGroup = ["--group", "large", "--format", "%o "];
  expect((await consume(...large, ...inGroup, "--count", "2")).output).toBe("1 3 ");
  expect((await consume(...large, ...inGroup)).output).toBe("4 ");
  expect((await consume("orders", ...inGroup)).output).toBe("");
});

test("a group resumes at --to after a search that found nothing", { tags: "slow" }, async () => {
  const inGroup = ["--group", "none", "--format", "%o "];
  expect(await consume("orders", "--where", "value.total=0", "--to", "4", ...inGroup)).toMatchObject({ code: 0, output: "" });
  expect((await consume("orders", ...inGroup)).output).toBe("4 5 ");
});

test("--where sees what --decode has decoded, and says what it could not search", { tags: "slow" }, async () => {
  const text = JSON.stringify({ type: "record", name: "Payment", fields: [{ name: "cents", type: "int" }] });
  await new SchemaRegistry(node.schemaRegistry).register("payments-value", { type: "AVRO", text, references: [] });
  const encoded = (id: number, cents: number): Uint8Array => Uint8Array.of(0, 0, 0, 0, id, 2 * cents);
  await send("payments", encoded(1, 5), encoded(1, 50), encoded(99, 50));
  const args = ["payments", "--where", "value.cents>10", "--format", "%o "];
  expect(await consume(...args)).toMatchObject({ output: "", errors: expect.stringContaining("--decode") });
  expect(await consume(...args, "--decode", "--registry", node.schemaRegistry)).toMatchObject({
    output: "1 ",
    errors: expect.stringContaining("offset 2 of payments/0 is searched as it is stored"),
  });
});

test("--where compares numbers of the type that --value-type names", async () => {
  await send("counts", Uint8Array.of(0, 0, 0, 3), Uint8Array.of(0, 0, 0, 30));
  expect((await consume("counts", "--where", "value>10", "--value-type", "integer")).output).toBe("30\n");
});

test.each([
  ["total>100", "total>100"],
  ["timestamp>2026-01-01", "--from and --to"],
])("the condition %s is rejected in the command's own terms", async (condition, advice) => {
  const result = await consume("orders", "--where", condition);
  expect(result).toEqual({ code: 2, output: "", errors: expect.stringContaining(advice) });
  expect(result.errors).not.toContain("parameter");
});
