import { Ottla } from "@ottla/client";
import { partitionOfKey } from "@ottla/protocol";
import { afterAll, beforeAll, expect, test } from "vitest";
import { ShownNode } from "../console/browsing.test.kit.ts";

let shown: ShownNode;
let ottla: Ottla;

beforeAll(async () => {
  shown = await ShownNode.start();
  ottla = new Ottla({ bootstrap: shown.node.bootstrap, logger: false });
});

afterAll(async () => {
  await ottla.close();
  await shown[Symbol.asyncDispose]();
});

async function write(topic: string, id: string, body: string | ReadableStream<Uint8Array> = "a\n"): Promise<object> {
  const url = `${shown.url}/api/topics/${topic}/records?format=line&topic-id=${id}`;
  const response = await fetch(url, { method: "POST", body, duplex: "half" });
  return { status: response.status, ...((await response.json()) as object) };
}

const endOf = async (topic: string): Promise<number | undefined> =>
  (await ottla.admin().listOffsets([{ topic, partition: 0, at: "latest" }]))[0]?.offset;

test("a write with topic-id reaches only the topic with that id", { tags: "slow" }, async () => {
  const admin = ottla.admin();
  const { id } = await admin.createTopic({ name: "teas", partitions: 1 });
  expect(await write("teas", id)).toMatchObject({ status: 200, written: 1 });
  await admin.deleteTopics(["teas"]);
  expect(await write("teas", id)).toMatchObject({ status: 404, message: "This topic was deleted" });
  expect(await admin.listTopics()).not.toContain("teas");
  const second = await admin.createTopic({ name: "teas", partitions: 1 });
  expect(await write("teas", id)).toMatchObject({ status: 404, message: expect.stringContaining("another one") });
  expect(await write("teas", second.id)).toMatchObject({ status: 200, written: 1 });
  expect(await endOf("teas")).toBe(1);
});

test("a write with topic-id stops when the topic is replaced while its body arrives", { tags: "slow" }, async () => {
  const admin = ottla.admin();
  const { id } = await admin.createTopic({ name: "cups", partitions: 1 });
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
  const body = writable.getWriter();
  const answer = write("cups", id, readable);
  await body.write(Buffer.from("first\nsecond\n"));
  await expect.poll(() => endOf("cups"), { timeout: 20_000 }).toBe(2);
  await admin.deleteTopics(["cups"]);
  await admin.createTopic({ name: "cups", partitions: 1 });
  await body.write(Buffer.from("third\n"));
  await body.close();
  expect(await answer).toMatchObject({ status: 404, written: 2 });
  expect(await endOf("cups")).toBe(0);
});

test.each([
  { change: "created again with fewer partitions", isDeleted: true, partitions: 2 },
  { change: "created again with more partitions", isDeleted: true, partitions: 5 },
  { change: "given more partitions", isDeleted: false, partitions: 4 },
  { change: "deleted, so that the write creates it", isDeleted: true, partitions: null },
])("a write stores every key in its partition after the topic was $change", { tags: "slow" }, async ({ isDeleted, partitions }) => {
  const admin = ottla.admin();
  const name = `pots-${partitions}`;
  const keys = ["a", "b", "c", "d", "e", "f", "g"];
  const post = async (value: string): Promise<unknown> => {
    const body = JSON.stringify(keys.map((key) => ({ key, value })));
    return await (await fetch(`${shown.url}/api/topics/${name}/records?format=json`, { method: "POST", body })).json();
  };
  await admin.createTopic({ name, partitions: 3 });
  await post("before");
  if (isDeleted) await admin.deleteTopics([name]);
  if (partitions !== null) await (isDeleted ? admin.createTopic({ name, partitions }) : admin.createPartitions(name, partitions));
  expect(await post("after")).toMatchObject({ written: keys.length });
  const [described] = await admin.describeTopics([name]);
  const records = await Array.fromAsync(ottla.consumer({ assign: [name], until: "end" }));
  const placed = records.filter(({ value }) => String(value) === "after").map(({ key, partition }) => [String(key), partition]);
  const expected = keys.map((key) => [key, partitionOfKey(Buffer.from(key), described?.partitions.length ?? 0)]);
  expect(Object.fromEntries(placed)).toEqual(Object.fromEntries(expected));
});
