import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { afterAll, beforeAll, expect, test } from "vitest";

let directory = "";
let node: Node;
beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "ottla-imports-"));
  const config = {
    "data.dir": directory,
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": "127.0.0.1:0",
    "http.api.enable": "true",
    "num.partitions": "2",
    "sasl.initial.users": "ann=ann-secret,bob=bob-secret",
  };
  node = await Node.start({ config, logger: silentLogger });
});
afterAll(async () => {
  await node.close();
  await rm(directory, { recursive: true, force: true });
});

function call(path: string, body?: string, user = "ann"): Promise<Response> {
  const headers = { authorization: `Basic ${btoa(`${user}:${user}-secret`)}`, "content-type": "application/json" };
  return fetch(`http://127.0.0.1:${node.httpAddress?.port ?? 0}/api/${path}`, {
    headers,
    ...(body !== undefined && { method: "POST", body }),
  });
}
const write = async (topic: string, query: string, body: string, user?: string): Promise<unknown> =>
  (await call(`topics/${topic}/records?${query}`, body, user)).json();
const refusal = (text: string): object => ({ message: expect.stringContaining(text) });

test("only the node and the user that have checked a file write it, and only once", { tags: "slow" }, async () => {
  expect(await write("once", "import=a&after=elsewhere", "1")).toMatchObject(refusal("another node"));
  expect(await write("once", "import=check&dry-run", "1")).toMatchObject({ valid: 1 });
  expect(await (await call("imports/check", undefined, "bob")).json()).toEqual({ status: null });
  expect(await write("once", "import=c&after=check", "1", "bob")).toMatchObject(refusal("another node"));
  expect(await (await call("imports/b", "{}", "bob")).json()).toEqual({ status: null });
  expect(await write("once", "import=b&after=check", "1")).toMatchObject({ written: 1 });
  expect(await write("once", "import=b&after=check", "1")).toMatchObject(refusal("interrupted"));
});

/** Imports the rows as the console does.
 * @returns the parameters with which the console would continue, had it not heard that the rows are stored */
async function importUnnoticed(topic: string, rows: string, format = "json"): Promise<string> {
  await call("admin/createTopic", JSON.stringify([{ name: topic }, { ifNotExists: true }]));
  const { result } = (await (await call("admin/describeTopics", JSON.stringify([[topic]]))).json()) as { result: { id: string }[] };
  const options = `format=${format}&topic-id=${result[0]?.id}`;
  await write(topic, `${options}&import=check-${topic}&dry-run`, rows);
  await write(topic, `${options}&import=${topic}&after=check-${topic}`, rows);
  const { status } = (await (await call(`imports/${topic}`)).json()) as { status: { producerIds: number[] } };
  return `${options}&stored-since=0,0&stored-by=${status.producerIds.join()}`;
}

test("a comparison does not take another producer's equal records for those of the import", { tags: "slow" }, async () => {
  await write("equal", "", "1\n2");
  expect(await write("equal", "import=d&dry-run&stored-since=0,0", "1\n2\n3")).toMatchObject(refusal("another producer"));
  const since = await importUnnoticed("equal", "1");
  expect(await write("equal", `import=e&dry-run&${since}`, "1\n2\n3")).toMatchObject(refusal("another producer"));
});

test("an import continues beside another producer that has written none of the missing records", { tags: "slow" }, async () => {
  const since = await importUnnoticed("shared", "1\n2");
  await write("shared", "", "1\n9");
  expect(await write("shared", `import=f&dry-run&${since}`, "1\n2\n3")).toMatchObject({ valid: 1 });
  expect(await write("shared", `import=f2&${since}`, "1\n2\n3")).toMatchObject({ written: 1 });
});

test("a comparison says that it is not certain if records have been removed", { tags: "slow" }, async () => {
  await write("trimmed", "partition=0", "1\n2");
  expect((await call("admin/deleteRecords", JSON.stringify([[{ topic: "trimmed", partition: 0, before: 1 }]]))).status).toBe(200);
  expect(await write("trimmed", "import=g&stored-since=0,0", "1\n2\n3")).toMatchObject({ written: 0, ...refusal("has lost records") });
});

test("a comparison tells apart equal records of different partitions", { tags: "slow" }, async () => {
  const rows = ['{"partition":0,"value":1}', '{"partition":1,"value":1}'];
  const since = await importUnnoticed("placed", rows[1] ?? "", "json-records");
  expect(await write("placed", `import=h&${since}`, rows.join("\n"))).toMatchObject({ offsets: [{ partition: 0 }] });
});

test("a dry run rejects a record that is too large", { tags: "slow" }, async () => {
  expect(await write("large", "dry-run", `1\n"${"x".repeat(1_200_000)}"`)).toMatchObject({ valid: 1, ...refusal("takes at most") });
});

test("the saved records of a topic load back as they were", { tags: "slow" }, async () => {
  const rows = Array.from({ length: 3000 }, (_, at) => JSON.stringify({ key: `k${at % 7}`, value: at % 5 === 0 ? null : `é\r\n${at}` }));
  await write("original", "", rows.join("\n"));
  const save = async (topic: string): Promise<string> => (await call(`topics/${topic}/records?from=beginning&as-stored=true`)).text();
  const saved = await save("original");
  await write("copy", "import=i&dry-run", saved);
  expect(await write("copy", "import=j&after=i", saved)).toMatchObject({ written: 3000 });
  const copied = (await save("copy")).replaceAll('"topic":"copy"', '"topic":"original"');
  expect(copied.split("\n").toSorted()).toEqual(saved.split("\n").toSorted());
});
