import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { json, type SchemaRegistryOptions, type TopicCodec } from "@ottla/client";
import { expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { avro } from "./avro.ts";
import { jsonSchema } from "./json-schema.ts";
import { trustingReaders } from "./protobuf-readers.ts";
import { protobuf } from "./protobuf.ts";
import { registryCodec, type RegistryCodecOptions } from "./registry-codec.ts";
import { afterId, type ValueFormat } from "./value-format.ts";

const { signal } = new AbortController();
const GUID = "00112233-4455-6677-8899-aabbccddeeff";
const read = (bytes: Uint8Array, start: number): string => Buffer.from(bytes.subarray(start)).toString();

/** Its payload is the text itself, and a reader puts the writer's schema before it. */
const format: ValueFormat<string, string> = {
  name: "avro",
  schema: { type: "AVRO", text: "own", references: [] },
  recordName: "shop.Order",
  messageIndexes: [],
  write: (value, start) => Buffer.concat([Buffer.alloc(start), Buffer.from(value)]),
  read,
  readerFor: (writer) => afterId((bytes, start) => `${writer.text}: ${read(bytes, start)}`),
};

type Respond = (request: string, body: string) => readonly [status: number, body: unknown] | "silence";
const notFound = (code: number) => [404, { error_code: code, message: "not found" }] as const;
const found: Respond = () => [200, { id: 258, guid: GUID, version: 1, schema: "theirs" }];

async function serve(respond: Respond) {
  const requests: string[] = [];
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      requests.push(`${request.method} ${request.url}`);
      const answer = respond(`${request.method} ${request.url}`, body);
      if (answer !== "silence") response.writeHead(answer[0]).end(typeof answer[1] === "string" ? answer[1] : JSON.stringify(answer[1]));
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const stop = (): void => server.close().closeAllConnections();
  onTestFinished(stop);
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requests, server, stop };
}

function codecAt(schemaRegistry: SchemaRegistryOptions | undefined, options: RegistryCodecOptions = {}, of = format): TopicCodec<string> {
  return registryCodec(of, options).forTopic?.({ topic: "orders", part: "value", schemaRegistry }) as TopicCodec<string>;
}

async function encode(codec: TopicCodec<string>, value: string): Promise<number[]> {
  const encoded = codec.encode(value);
  return [...(typeof encoded === "function" ? await encoded(signal) : encoded)];
}

async function decode(codec: TopicCodec<string>, bytes: number[], headers = codec.headers): Promise<string> {
  await codec.prepareDecode(Uint8Array.from(bytes), headers)?.(signal);
  return codec.decode(Uint8Array.from(bytes), headers);
}

test("sends at the same time share one registration, and later ones need no request", async () => {
  let isRegistered = false;
  const { url, requests } = await serve((request) => {
    isRegistered ||= request.endsWith("/versions");
    return isRegistered ? found(request, "") : notFound(40401);
  });
  const codec = codecAt({ url });
  expect(await Promise.all([encode(codec, "a"), encode(codec, "b")])).toEqual([
    [0, 0, 0, 1, 2, 97],
    [0, 0, 0, 1, 2, 98],
  ]);
  expect(codec.encode("c")).toBeInstanceOf(Uint8Array);
  expect(requests.filter((request) => request.endsWith("/versions"))).toEqual(["POST /subjects/orders-value/versions"]);
});

test.for([
  ["topic", "orders-value"],
  ["record", "shop.Order"],
  ["topic-record", "orders-shop.Order"],
  [(topic: string) => `a/${topic}`, "a%2Forders"],
] as const)("the strategy %s names the subject %s", async ([subjectNameStrategy, subject]) => {
  const { url, requests } = await serve(found);
  await encode(codecAt({ url }, { subjectNameStrategy }), "a");
  expect(requests).toEqual([`POST /subjects/${subject}`]);
});

/** A registry that lacks the codec's schema until it is registered. */
function serveVersions(hasOtherVersion: boolean) {
  let isRegistered = false;
  return serve((request) => {
    isRegistered ||= request.endsWith("/versions");
    return isRegistered || (hasOtherVersion && request.includes("/latest")) ? found(request, "") : notFound(40403);
  });
}

test("a send does not register a second version of the keys' schema, which would move keys to other partitions", async () => {
  const { url, requests } = await serveVersions(true);
  const codec = registryCodec(format).forTopic!({ topic: "orders", part: "key", schemaRegistry: { url } });
  await expect(encode(codec, "a")).rejects.toMatchObject({ retriable: false, message: expect.stringContaining("other partitions") });
  expect(requests).not.toContain("POST /subjects/orders-key/versions");
});

test.for([
  ["the first schema of keys", "key", "prefix", false],
  ["a second schema of keys whose id is in a header", "key", "header", true],
  ["a second schema of values", "value", "prefix", true],
] as const)("a send registers %s", async ([, part, idLocation, hasOtherVersion]) => {
  const { url, requests } = await serveVersions(hasOtherVersion);
  await encode(registryCodec(format, { idLocation }).forTopic!({ topic: "orders", part, schemaRegistry: { url } }), "a");
  expect(requests).toContain(`POST /subjects/orders-${part}/versions`);
});

test("a send accepts a schema of keys that another process has registered since the first lookup", async () => {
  let lookups = 0;
  const { url } = await serve((request) => (lookups++ === 0 ? notFound(40401) : found(request, "")));
  const codec = registryCodec(format).forTopic!({ topic: "orders", part: "key", schemaRegistry: { url } });
  expect(await encode(codec, "a")).toEqual([0, 0, 0, 1, 2, 97]);
});

test("without autoRegister an unknown schema is an error that names the command", async () => {
  const { url } = await serve(() => notFound(40403));
  await expect(encode(codecAt({ url }, { autoRegister: false }), "a")).rejects.toMatchObject({
    retriable: false,
    message: expect.stringContaining("ottla schema register"),
  });
});

test("an id in a header leaves the value bare, and is read from there", async () => {
  const { url, requests } = await serve(found);
  const codec = codecAt({ url }, { idLocation: "header" });
  expect(await encode(codec, "a")).toEqual([97]);
  expect(codec.headers).toEqual([
    { key: "__value_schema_id", value: Uint8Array.from(Buffer.from(`01${GUID.replaceAll("-", "")}`, "hex")) },
  ]);
  expect(await decode(codec, [97])).toBe("theirs: a");
  expect(requests.at(-1)).toBe(`GET /schemas/guids/${GUID}`);
});

test.for([
  [[0], [0]],
  [[1], [2, 2]],
  [
    [0, 70],
    [4, 0, 0x8c, 1],
  ],
  [
    [1, 0, 0, 1],
    [8, 2, 0, 0, 2],
  ],
])("the message indexes %j are written as %j, and may be left out", async ([messageIndexes = [], written = []]) => {
  const { url } = await serve(found);
  const codec = codecAt({ url }, {}, { ...format, messageIndexes, ...trustingReaders({ name: "M", indexes: messageIndexes, read }) });
  const bytes = await encode(codec, "\b\u0002");
  expect(bytes).toEqual([0, 0, 0, 1, 2, ...written, 8, 2]);
  expect(await decode(codec, bytes)).toBe("\b\u0002");
  expect(await decode(codec, [0, 0, 0, 1, 2, 8, 2, 16, 2, 24, 2])).toBe("\b\u0002\u0010\u0002\u0018\u0002");
});

test("a record with an unknown id, without one or of another format is bad, and is asked for only once", async () => {
  const { url, requests } = await serve((request) =>
    request.includes("/ids/9") ? notFound(40403) : [200, { schemaType: "JSON", schema: "{}" }],
  );
  const codec = codecAt({ url });
  for (let time = 0; time < 2; time++) {
    await expect(decode(codec, [0, 0, 0, 0, 9])).rejects.toMatchObject({
      name: "ValueError",
      message: expect.stringContaining("schema 9"),
    });
    await expect(decode(codec, [0, 0, 0, 0, 8])).rejects.toThrow("its format is JSON, and this codec reads AVRO");
    await expect(decode(codec, [123, 125])).rejects.toThrow("names no schema");
  }
  expect(requests).toEqual(["9?subject=orders-value", "9", "8?subject=orders-value"].map((end) => `GET /schemas/ids/${end}`));
});

test("an id and its references are those of the context that has the topic's subject", async () => {
  const { url } = await serve((request) => {
    const context = request.includes("%3A.team%3A") ? "team" : "default";
    const references = request.includes("/ids/") ? [{ name: "Part", subject: "part", version: 1 }] : [];
    return [200, { id: 1, schema: context, references }];
  });
  const texts: ValueFormat<string, string> = { ...format, readerFor: (writer) => () => `${writer.text} ${writer.references[0]?.text}` };
  const codec = registryCodec(texts, { subjectNameStrategy: (topic) => (topic === "ours" ? ":.team:ours" : topic) });
  const schemaRegistry = { url };
  const readIn = (topic: string) => decode(codec.forTopic!({ topic, part: "value", schemaRegistry }), [0, 0, 0, 0, 1]);
  expect([await readIn("theirs"), await readIn("ours")]).toEqual(["default default", "team team"]);
});

test("references are registered in the context of the subject that needs them", async () => {
  const { url, requests } = await serve(found);
  const schema = { ...format.schema, references: [{ name: "part", schema: format.schema }] };
  await encode(codecAt({ url }, { subjectNameStrategy: () => ":.team:s" }, { ...format, schema }), "a");
  expect(requests.map(decodeURIComponent)).toEqual(["POST /subjects/:.team:part", "POST /subjects/:.team:s"]);
});

test("an id of another subject is found in a registry that filters by subject", async () => {
  const { url } = await serve((request) => (request.includes("?subject=") ? notFound(40403) : found(request, "")));
  expect(await decode(codecAt({ url }), [0, 0, 0, 0, 1, 97])).toBe("theirs: a");
});

test.for([
  [503, "down", true, "status 503"],
  [429, "slow down", true, "status 429"],
  [401, "who are you", false, "user and password"],
  [403, "The HTTP API is off; set http.api.enable=local\n", false, "status 403: The HTTP API is off; set http.api.enable=local"],
  [404, "some web server", false, "ends with /registry"],
  [200, { hello: "world" }, false, "ends with /registry"],
] as const)("status %i with %j is not a bad record", async ([status, body, retriable, message]) => {
  let respond: Respond = () => [status, body];
  const codec = codecAt({ url: (await serve((request) => respond(request, ""))).url });
  const error = { name: "SchemaRegistryError", retriable, message: expect.stringContaining(message) };
  await expect(decode(codec, [0, 0, 0, 0, 1, 97])).rejects.toMatchObject(error);
  respond = found;
  expect(await decode(codec, [0, 0, 0, 0, 1, 97])).toBe("theirs: a");
});

test("the next URL is tried when one is down, and messages show no password", async () => {
  const [down, up] = [await serve(found), await serve(found)];
  down.stop();
  expect(await decode(codecAt({ url: [down.url, up.url] }), [0, 0, 0, 0, 1, 97])).toBe("theirs: a");
  await expect(encode(codecAt({ url: down.url.replace("//", "//ann:secret@") }), "a")).rejects.toMatchObject({
    retriable: true,
    message: expect.stringMatching(`^Cannot reach the schema registry at ${down.url}: `),
  });
});

test("a request ends when nobody waits for it any more", async () => {
  const { url, server } = await serve(() => "silence");
  const abort = new AbortController();
  const fetching = codecAt({ url }).prepareDecode(Uint8Array.of(0, 0, 0, 0, 1), [])?.(abort.signal);
  const [, response] = await once(server, "request");
  const closed = once(response, "close");
  abort.abort(new Error("closing"));
  await expect(fetching).rejects.toThrow("closing");
  await closed;
});

test("a topic that moves from json() to jsonSchema() keeps its records readable and checked", () => {
  const order = z.object({ id: z.number() });
  const codec = jsonSchema(order).forTopic!({ topic: "orders", part: "value", schemaRegistry: undefined });
  expect(codec.decode(json(order).encode({ id: 1 }), [])).toEqual({ id: 1 });
  expect(() => codec.decode(json().encode({ id: "1" }), [])).toThrow("id");
});

test("a client without a registry is told which option it lacks", async () => {
  await expect(encode(codecAt(undefined), "a")).rejects.toThrow(/topic "orders" needs a schema registry.*schemaRegistry/);
});

test("a misspelt option is rejected, so that it does not register schemas by accident", () => {
  const options: object = { autoRegisterSchemas: false };
  for (const create of [() => avro("string", options), () => protobuf("message A {}", options), () => jsonSchema("{}", options)])
    expect(create).toThrow(/option autoRegisterSchemas: there is no such option; .*autoRegister,/);
});
