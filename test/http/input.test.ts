import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { type IncomingMessage, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { Ottla } from "@ottla/client";
import { nodeHost, silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { limits, pb, services } from "@ottla/protocol";
import { afterAll, beforeAll, expect, test } from "vitest";

let directory = "";
let node: Node;
let ottla: Ottla;
let api = "";

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "ottla-http-input-"));
  const config = {
    "data.dir": directory,
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": "127.0.0.1:0",
    "http.api.enable": "true",
    "grpc.security.protocol": "SASL_PLAINTEXT",
    "sasl.initial.users": "admin=secret,ann=secret",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:admin",
  };
  node = await Node.start({ config, logger: silentLogger });
  api = `http://127.0.0.1:${node.httpAddress?.port}/api`;
  ottla = new Ottla({ bootstrap: node.bootstrap, user: "admin", password: "secret", logger: false });
  await ottla.admin().createTopic({ name: "orders" });
});

afterAll(async () => {
  await ottla.close();
  await node.close();
  await rm(directory, { recursive: true, force: true });
});

const as = (user: string): { authorization: string } => ({ authorization: `Basic ${btoa(`${user}:secret`)}` });
const times = <T>(length: number, item: (at: number) => T): T[] => Array.from({ length }, (_, at) => item(at));

interface Answer {
  readonly status: number;
  readonly message?: string;
  readonly written?: number;
  readonly hints?: readonly string[];
}

async function post(path: string, body: unknown, headers: Record<string, string> = {}): Promise<Answer> {
  const response = await fetch(`${api}/${path}`, {
    method: "POST",
    headers: { ...as("admin"), "content-type": "application/json", ...headers },
    body: typeof body === "string" || Buffer.isBuffer(body) ? body : JSON.stringify(body),
  });
  return { status: response.status, ...((await response.json()) as object) };
}

async function valuesOf(topic: string): Promise<unknown[]> {
  const text = await (await fetch(`${api}/topics/${topic}/records`, { headers: as("admin") })).text();
  return text.split("\n").flatMap((line) => (line === "" ? [] : [(JSON.parse(line) as { value: unknown }).value]));
}

test.each(["topics/orders/records", "createAcls", "admin/createAcls"])("%s is denied before its body has arrived", async (path) => {
  const sender = request(`${api}/${path}`, { method: "POST", headers: as("ann") });
  sender.write("[");
  const [response] = (await once(sender, "response")) as [IncomingMessage];
  sender.destroy();
  expect(response.statusCode).toBe(403);
});

test.each([
  ["malformed", { value: 4, colour: "red" }],
  ["large", { value: "x".repeat(2 << 20) }],
])("the advice after a %s item of a list in one line stores every item once", async (topic, bad) => {
  const list = times(10, (value): object => ({ value }));
  const { message = "" } = await post(`topics/${topic}/records`, list.with(4, bad));
  const lines = [...message.matchAll(/lines=([\d,-]+)/g)].at(-1)?.[1];
  expect(await post(`topics/${topic}/records?lines=${lines}`, list)).toMatchObject({ status: 200 });
  expect(((await valuesOf(topic)) as number[]).toSorted((a, b) => a - b)).toEqual(times(10, (value) => value));
});

test("plain JSON is stored as it is meant, and a table sent as text gets a hint unless the format is named", async () => {
  for (const body of ["[1,2]", '{"records":[{"value":3},{"key":"k","value":4}]}', '{\n "id": 5\n}\n{\n "id": 6\n}'])
    expect(await post("topics/plain/records", body)).toEqual({ status: 200, written: 2, offsets: expect.anything() });
  expect(await valuesOf("plain")).toEqual([1, 2, 3, 4, { id: 5 }, { id: 6 }]);
  const text = { "content-type": "text/plain" };
  expect((await post("topics/table/records", "id,name\n1,Ann", text)).hints).toEqual([expect.stringContaining("format=csv")]);
  expect((await post("topics/table/records?format=line", "id,name\n1,Ann", text)).hints).toBeUndefined();
});

test.each(["topics/orders/records", "describeConfigs", "admin/describeTopics"])(
  "JSON that is too deep for %s gets status 400",
  async (path) => {
    const answer = await post(path, `{"value":1,"resources":${"[".repeat(100_000)}${"]".repeat(100_000)}}`);
    expect(answer).toMatchObject({ status: 400, message: expect.stringContaining(String(limits.jsonDepth)) });
  },
);

test("a body that is compressed twice may not expand without limit", async () => {
  const bomb = gzipSync(gzipSync(Buffer.alloc(40 << 20, " ")));
  const answer = await post("topics/orders/records", bomb, { "content-encoding": "gzip" });
  expect(answer).toMatchObject({ status: 400, written: 0, message: expect.stringContaining("expands") });
});

// The records may have 16 MiB and 1,200 times the size of these uncompressed bodies.
test.each([
  ["a column name", "", "text/csv", `${"n".repeat(10_000)}\n`, 3782],
  ["a column name that is not ASCII", "", "text/csv", `${"名".repeat(10_000)}\n`, 1911],
  ["a header", `&header=h=${"v".repeat(9_997)}`, "text/plain", "", 2207],
])("records that each repeat %s may not expand without limit", async (_, query, type, head, most) => {
  const check = (rows: number) => post(`topics/orders/records?dry-run${query}`, head + "1\n".repeat(rows), { "content-type": type });
  expect(await check(most)).toMatchObject({ status: 200, valid: most });
  expect(await check(most + 1)).toMatchObject({ status: 400, valid: most, message: expect.stringContaining("each record repeats") });
});

const longNames = times(10, (at) => `${"n".repeat(499)}${at}`);

test.each([
  [
    "fills with a long default",
    "padded",
    [{ name: "pad", type: "string", default: "x".repeat(100_000) }],
    "json-values",
    "{}\n".repeat(300),
  ],
  [
    "shrinks only after parsing them",
    "shrunk",
    longNames.map((name) => ({ name, type: "int" })),
    "csv",
    `${longNames.join()}\n${"1,1,1,1,1,1,1,1,1,1\n".repeat(10_000)}`,
  ],
])("the expansion limit also applies to records that a schema %s", async (_, topic, fields, format, text) => {
  await ottla.admin().createTopic({ name: topic });
  const registered = await fetch(`${node.schemaRegistry}/subjects/${topic}-value/versions`, {
    method: "POST",
    headers: { ...as("admin"), "content-type": "application/json" },
    body: JSON.stringify({ schema: JSON.stringify({ type: "record", name: "Row", fields }) }),
  });
  expect(registered.status).toBe(200);
  const answer = await post(`topics/${topic}/records?dry-run&encode&format=${format}`, gzipSync(text), { "content-encoding": "gzip" });
  expect(answer).toMatchObject({ status: 400, message: expect.stringContaining("each record repeats") });
});

test("a table of zeros with ordinary column names may be compressed", async () => {
  const table = `${times(300, (at) => `product_category_name_is_item_${at}`).join()}\n${`${times(300, () => 0).join()}\n`.repeat(4000)}`;
  const answer = await post("topics/orders/records?dry-run", gzipSync(table), { "content-type": "text/csv", "content-encoding": "gzip" });
  expect(answer).toMatchObject({ status: 200, valid: 4000 });
});

test.each<[string, string, number, (count: number) => unknown]>([
  ["repeats", "describeConfigs", limits.repeatedItems, (count) => ({ resources: times(count + 1, () => ({ type: 2, name: "orders" })) })],
  ["repeats", "admin/describeTopics", limits.repeatedItems, (count) => [times(count + 1, () => "orders")]],
  [
    "repeats",
    "fetchOffsets",
    limits.repeatedItems,
    (count) => ({ group: "g", partitions: times(count + 1, () => ({ topicId: btoa("0123456789abcdef") })) }),
  ],
  [
    "groups",
    "describeConfigs",
    limits.describedGroups,
    (count) => ({ resources: times(count, (at) => ({ type: 32, name: `g${at}`, keys: ["none"] })) }),
  ],
  ["names", "describeUsers", limits.namedItems, (count) => ({ users: times(count, String) })],
  ["names", "admin/describeConfigs", limits.namedItems, (count) => [[{ topic: "orders" }], { names: times(count, String) }]],
  [
    "values",
    "admin/listOffsets",
    limits.listItems,
    (count) => [[{ topic: "orders", partition: 0, at: "latest", unused: times(count - 7, () => 0) }]],
  ],
])("%s in %s are accepted up to their limit", async (what, path, limit, body) => {
  expect((await post(path, body(limit))).status).toBe(200);
  expect(await post(path, body(limit + 1))).toMatchObject({
    status: what === "repeats" ? 400 : 413,
    message: expect.stringContaining(`at most ${limit}`),
  });
});

test("calls over gRPC have the same limits", async () => {
  const admin = ottla.admin();
  const rejection = { error: "MESSAGE_TOO_LARGE" };
  expect(await admin.describeConfigs(times(limits.repeatedItems + 1, () => ({ topic: "orders" })))).toHaveLength(limits.repeatedItems + 1);
  await expect(admin.describeConfigs(times(90_000, () => ({ topic: "orders" })))).rejects.toMatchObject({ error: "INVALID_REQUEST" });
  await expect(admin.describeGroups(times(limits.namedItems + 1, String))).rejects.toMatchObject(rejection);
  const topics = times(limits.createdTopics + 1, (at) => ({ name: `t${at}` }));
  await expect(admin.createTopics(topics, { validateOnly: true })).rejects.toMatchObject(rejection);
});

test("plain records over gRPC are limited in their number and their headers", async () => {
  const { network } = nodeHost();
  const [host = "", port] = node.bootstrap[0]?.split(":") ?? [];
  const errorOf = async (count: number, headers: number): Promise<string | undefined> => {
    const record = pb.RecordMessage.create({ headers: times(headers, () => ({ name: "h", value: undefined })) });
    const options = { attributes: as("admin"), maxFrameBytes: 8 << 20, signal: new AbortController().signal };
    const session = await network.dial({ host, port: Number(port) }, services.write, options);
    await session.send([pb.WriteRequest.encode({ topic: "orders", records: times(count, () => record) })]);
    for await (const frame of session.frames) expect(pb.WriteResponse.decode(frame).places).toHaveLength(count);
    return (await session.closed).code;
  };
  expect(await errorOf(1, limits.recordHeaders)).toBeUndefined();
  expect(await errorOf(1, limits.recordHeaders + 1)).toBe("MESSAGE_TOO_LARGE");
  expect(await errorOf(limits.namedItems + 1, 0)).toBe("MESSAGE_TOO_LARGE");
  await network.close();
});
