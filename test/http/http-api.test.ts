import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { type IncomingMessage, request as httpRequest } from "node:http";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { brotliCompressSync, deflateSync, gzipSync } from "node:zlib";
import { Ottla } from "@ottla/client";
import { isEarlierRelease, silentLogger } from "@ottla/host";
import { Node, type Settings } from "@ottla/node";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { freePorts } from "../rigs/ports.ts";

let directory = "";
beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "ottla-http-"));
});
afterAll(() => rm(directory, { recursive: true, force: true }));

const json = { "content-type": "application/json" };
const urlOf = ({ httpAddress }: Node): string => `http://127.0.0.1:${httpAddress?.port ?? 0}`;
const linesOf = async (answer: Response): Promise<unknown[]> =>
  (await answer.text())
    .split("\n")
    .filter(Boolean)
    .map((line) => JSON.parse(line) as unknown);

/** The status of a request whose headers a browser, or a proxy, has set; fetch does not let a program do that. */
function statusOf(url: string, headers: Record<string, string>): Promise<number> {
  return new Promise((resolve, reject) =>
    httpRequest(url, { headers }, (response) => {
      response.resume();
      resolve(response.statusCode ?? 0);
    })
      .on("error", reject)
      .end(),
  );
}

describe("three nodes", () => {
  let nodes: Node[] = [];
  beforeAll(async () => {
    const ports = await freePorts(6);
    const voters = [1, 2, 3].map((id) => `${id}@127.0.0.1:${ports[id - 1]}`).join(",");
    const settings = (id: number): Settings => ({
      "node.id": id,
      "data.dir": join(directory, `cluster-${id}`),
      "controller.quorum.voters": voters,
      "grpc.listeners": `127.0.0.1:${ports[id + 2]}`,
      "http.listeners": "127.0.0.1:0",
      "http.api.enable": "local",
    });
    nodes = await Promise.all([1, 2, 3].map((id) => Node.start({ config: settings(id), logger: silentLogger })));
  });
  afterAll(() => Promise.all(nodes.map((node) => node.close())));

  test("any node writes to and reads from all partitions, whoever leads them", async () => {
    const [first, second] = nodes.map(urlOf);
    const created = await fetch(`${first}/api/createTopics`, {
      method: "POST",
      headers: json,
      body: '{"topics":[{"name":"orders","partitions":6}]}',
    });
    expect(await created.json()).toMatchObject({ topics: [{ name: "orders", errorCode: 0, partitions: 6 }] });
    const lines = Array.from({ length: 60 }, (_, id) => `{"key":"${id}","value":{"id":${id}}}`).join("\n");
    const written = await fetch(`${first}/api/topics/orders/records`, { method: "POST", headers: json, body: lines });
    expect([written.status, await written.json()]).toEqual([200, expect.objectContaining({ written: 60 })]);
    const records = (await linesOf(await fetch(`${second}/api/topics/orders/records`))) as { partition: number; value: { id: number } }[];
    expect(records.map(({ value }) => value.id).sort((a, b) => a - b)).toEqual(Array.from({ length: 60 }, (_, id) => id));
    expect(new Set(records.map(({ partition }) => partition)).size).toBe(6);
    const one = await linesOf(await fetch(`${second}/api/topics/orders/records?key=7`));
    expect(one).toEqual([expect.objectContaining({ key: "7", value: { id: 7 } })]);
  });

  test("a condition on the key finds it in all partitions", async () => {
    const [url = ""] = nodes.map(urlOf);
    await fetch(`${url}/api/createTopics`, { method: "POST", headers: json, body: '{"topics":[{"name":"keyed","partitions":3}]}' });
    const records = `${url}/api/topics/keyed/records`;
    const lines = [0, 1, 2].flatMap((partition) => ["k5", "k55"].map((key) => JSON.stringify({ key, value: 1, partition })));
    await fetch(records, { method: "POST", headers: json, body: lines.join("\n") });
    expect(await linesOf(await fetch(`${records}?key=k5`))).toHaveLength(3);
    expect(await linesOf(await fetch(`${records}?where=key=k5`))).toMatchObject([{ key: "k5" }, { key: "k5" }, { key: "k5" }]);
  });

  test("deliverAt over HTTP delays a record as the client does, and a plain value may have a field named deliverAt", async () => {
    const [url = ""] = nodes.map(urlOf);
    const records = `${url}/api/topics/jobs/records`;
    const topic = { name: "jobs", configs: { "retention.ms": "-1" } };
    await fetch(`${url}/api/admin/createTopic`, { method: "POST", headers: json, body: JSON.stringify([topic]) });
    const write = async (body: string): Promise<number> =>
      (await fetch(`${records}?partition=0`, { method: "POST", headers: json, body })).status;
    expect(await write('{"value":"later","deliverAt":1900000000000}')).toBe(200);
    expect(await write('{"to":"ann","deliverAt":"noon"}')).toBe(200);
    for (const wrong of ['"noon"', "-1", "1.5", "9000000000000000"]) expect(await write(`{"value":1,"deliverAt":${wrong}}`)).toBe(400);
    await using ottla = new Ottla({ bootstrap: nodes.flatMap(({ bootstrap }) => bootstrap) });
    await ottla.producer().send("jobs", { value: "later", deliverAt: 1_900_000_000_000, partition: 0 });
    const [first, second, third] = (await linesOf(await fetch(records))) as { value: unknown; headers?: unknown }[];
    expect(first?.headers).toEqual([[expect.any(String), "1900000000000"]]);
    expect(first?.headers).toEqual(third?.headers);
    expect(second?.value).toEqual({ to: "ann", deliverAt: "noon" });
  });

  test("an EventSource that connects again goes on where it was", async () => {
    const [url = ""] = nodes.map(urlOf);
    await fetch(`${url}/api/topics/events/records?format=line`, { method: "POST", headers: json, body: "a\nb\nc" });
    const events = async (headers: Record<string, string>, count: number): Promise<string[]> => {
      const stop = new AbortController();
      const answer = await fetch(`${url}/api/topics/events/records`, {
        headers: { accept: "text/event-stream", ...headers },
        signal: stop.signal,
      });
      expect(answer.headers.get("x-accel-buffering")).toBe("no");
      let text = "";
      const reader = (answer.body as ReadableStream<Uint8Array>).getReader();
      while (text.split('data: {"topic"').length <= count) text += Buffer.from((await reader.read()).value ?? []).toString();
      stop.abort();
      return text
        .trim()
        .split("\n\n")
        .filter((event) => event.includes('data: {"topic"'));
    };
    const [before = ""] = await events({}, 3);
    const id = /^id: (.*)$/m.exec(before)?.[1] ?? "";
    const after = await events({ "last-event-id": id }, 2);
    expect(after.map((event) => /"value":"(.)"/.exec(event)?.[1])).toEqual(["b", "c"]);
  });

  test("a search tells how far it has come, up to the end of what there was", async () => {
    const [url = ""] = nodes.map(urlOf);
    const records = `${url}/api/topics/searched/records`;
    await fetch(`${records}?format=line`, { method: "POST", headers: json, body: "a\nb\nc" });
    const lines = await linesOf(await fetch(`${records}?from=1&where=value=c&progress`));
    expect(lines[0]).toEqual({ progress: { searched: 0, of: 2 } });
    expect(lines.at(-1)).toMatchObject({ value: "c" });
    const stop = new AbortController();
    const events = await fetch(`${records}?where=value=none&progress`, { headers: { accept: "text/event-stream" }, signal: stop.signal });
    let text = "";
    for await (const chunk of events.body as ReadableStream<Uint8Array>) {
      text += Buffer.from(chunk).toString();
      if (text.includes('event: progress\ndata: {"searched":3,"of":3}\n\n')) break;
    }
    stop.abort();
    expect(text).not.toContain('"value"');
  });

  test("a long search finds each record once, also after it has moved to the reading thread", async () => {
    const [first, second] = nodes.map(urlOf);
    await fetch(`${first}/api/createTopics`, { method: "POST", headers: json, body: '{"topics":[{"name":"many","partitions":3}]}' });
    const lines = Array.from({ length: 30_000 }, (_, id) => `{"id":${id},"isEven":${id % 2 === 0}}`).join("\n");
    await fetch(`${first}/api/topics/many/records`, { method: "POST", headers: json, body: lines });
    const search = `${second}/api/topics/many/records?where=value.isEven=true`;
    const idsOf = async (url: string): Promise<number[]> =>
      ((await linesOf(await fetch(url))) as { value: { id: number } }[]).map(({ value }) => value.id).sort((a, b) => a - b);
    const evenIds = Array.from({ length: 15_000 }, (_, at) => 2 * at);
    expect(await idsOf(search)).toEqual(evenIds);
    // This starts the thread. From then on it takes all of a large read, and the rest of one that a limit might have ended early.
    expect(await idsOf(`${search}&decode`)).toEqual(evenIds);
    expect(await idsOf(search)).toEqual(evenIds);
    expect(await idsOf(`${search}&limit=20000`)).toEqual(evenIds);
    expect(await idsOf(`${search}&limit=14999`)).toHaveLength(14_999);
    const stop = new AbortController();
    const events = await fetch(search, { headers: { accept: "text/event-stream" }, signal: stop.signal });
    let text = "";
    const more = fetch(`${first}/api/topics/many/records`, { method: "POST", headers: json, body: '{"id":"last","isEven":true}' });
    // The last record may overtake those of other partitions.
    let found: readonly string[] = [];
    for await (const chunk of events.body as ReadableStream<Uint8Array>) {
      text += Buffer.from(chunk).toString();
      found = text.match(/^data: .*"id":[^,]+/gm) ?? [];
      if (found.length >= 15_001) break;
    }
    stop.abort();
    await more;
    expect(new Set(found).size).toBe(15_001);
    expect(text).toContain('"last"');
  });

  test.each([
    ["JSON", json],
    ["the form that curl --data-binary names", { "content-type": "application/x-www-form-urlencoded" }],
  ])("a record that cannot be read stops the rest, and the answer says what is written and how to go on: %s", async (_, headers) => {
    const [url = ""] = nodes.map(urlOf);
    const answer = await fetch(`${url}/api/topics/orders/records`, {
      method: "POST",
      headers,
      body: '{"id":1}\n{"id":2}\n{"id":\n{"id":4}',
    });
    expect(answer.status).toBe(400);
    const told = (await answer.json()) as { written: number; message: string };
    expect(told.written).toBe(2);
    expect(told.message).toContain("the request, line 3 is not valid JSON");
    expect(told.message).toContain("lines=3-");
  });
});

test("input that is refused before its end gets an answer, and its connection stays", async () => {
  const config = {
    "data.dir": join(directory, "refused"),
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": "127.0.0.1:0",
    "http.api.enable": "local",
  };
  await using node = await Node.start({ config, logger: silentLogger });
  const send = async (path: string, type: string, body: string): Promise<[number, string]> => {
    const answer = await fetch(`${urlOf(node)}/api/${path}`, { method: "POST", headers: { "content-type": type }, body });
    return [answer.status, await answer.text()];
  };
  const rows = "7,Ann\n".repeat(200_000);
  const records = "topics/customers/records";
  expect(await send(`${records}?key-column=nr`, "text/csv", `id,name\n${rows}`)).toEqual([400, expect.stringContaining("it has id, name")]);
  expect(await send(records, "text/csv", `id,name\n1\n${rows}`)).toEqual([400, expect.stringContaining("line 2 has 1 column")]);
  expect(await send(`${records}?key-separator=:`, "text/plain", rows)).toEqual([400, expect.stringContaining("no key separator")]);
  expect(await send("createTopics", "application/json", " ".repeat(17 << 20))).toEqual([400, expect.stringContaining("is larger than")]);
});

test("numbers in CSV become numbers where their sender says so", async () => {
  const config = { "data.dir": join(directory, "numbers"), "grpc.listeners": "127.0.0.1:0", "http.listeners": "127.0.0.1:0" };
  await using node = await Node.start({ config: { ...config, "http.api.enable": "local" }, logger: silentLogger });
  const write = async (topic: string, query: string, rows: string): Promise<string> => {
    const url = `${urlOf(node)}/api/topics/${topic}/records`;
    const answer = await fetch(`${url}?${query}`, {
      method: "POST",
      headers: { "content-type": "text/csv" },
      body: `id,zip,total\n${rows}`,
    });
    if (!answer.ok) return ((await answer.json()) as { message: string }).message;
    return JSON.stringify(((await linesOf(await fetch(url))) as { value: unknown }[]).map(({ value }) => value));
  };
  const rows = "1,01234,2.50\n2,99999,\n";
  const texts = '[{"id":"1","zip":"01234","total":"2.50"},{"id":"2","zip":"99999","total":""}]';
  const numbers = '[{"id":1,"zip":"01234","total":2.5},{"id":2,"zip":"99999","total":null}]';
  expect(await write("texts", "", rows)).toBe(texts);
  expect(await write("found", "numbers", rows)).toBe(numbers);
  expect(await write("named", "numbers=id,total", rows)).toBe(numbers);
  expect(await write("wrong", "numbers=zip", rows)).toContain('line 2 has "01234" in column "zip"');
  expect(await write("wrong", "numbers=price", rows)).toContain("it has id, zip, total");
  expect(await write("large", "numbers", "1,2,3\n".repeat(3_000_000))).toContain("numbers=price,count");
});

test("an EventSource gets status 204 when nothing is left, and misses no record of partitions that were added meanwhile", async () => {
  const config = {
    "data.dir": join(directory, "events"),
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": "127.0.0.1:0",
    "http.api.enable": "local",
    "num.partitions": "1",
  };
  await using node = await Node.start({ config, logger: silentLogger });
  const records = `${urlOf(node)}/api/topics/events/records`;
  const write = (body: string, query = ""): Promise<Response> =>
    fetch(`${records}${query}`, { method: "POST", headers: { "content-type": "text/plain" }, body });
  const connect = (query: string, id = ""): Promise<Response> =>
    fetch(`${records}?${query}`, { headers: { accept: "text/event-stream", ...(id === "" ? {} : { "last-event-id": id }) } });
  await write("a\nb\nc");
  for (const query of ["limit=2", "until=2", "follow=false"]) {
    const text = await (await connect(query)).text();
    expect(text.match(/"value":"."/g)).toHaveLength(query === "follow=false" ? 3 : 2);
    const ids = [...text.matchAll(/^id: (.*)$/gm)].map(([, id]) => id ?? "");
    expect((await connect(query, ids.at(-1))).status).toBe(204);
    // The connection may also break before the end.
    if (query === "limit=2") expect((await (await connect(query, ids[1])).text()).match(/"value":"."/g)).toEqual(['"value":"b"']);
  }
  expect((await fetch(`${records}?after=garbage`)).status).toBe(400);
  await fetch(`${urlOf(node)}/api/admin/createPartitions`, { method: "POST", headers: json, body: '["events",2]' });
  await write("d", "?partition=1");
  expect(await (await connect("from=end&limit=1", "0:3")).text()).toContain('"value":"d"');
});

test("an EventSource goes on where it was in a topic with very many partitions", async () => {
  const config = { "data.dir": join(directory, "wide"), "grpc.listeners": "127.0.0.1:0", "http.listeners": "127.0.0.1:0" };
  await using node = await Node.start({ config: { ...config, "http.api.enable": "local" }, logger: silentLogger });
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  await ottla.admin().createTopic({ name: "wide", partitions: 3000 });
  // Their events are more than one piece of the response.
  const written = Array.from({ length: 500 }, (_, id) => ({ value: String(id), partition: 2000 }));
  await ottla.producer().sendAll("wide", written);
  const read = async (headers: Record<string, string>): Promise<RegExpExecArray[]> => {
    const answer = await fetch(`${urlOf(node)}/api/topics/wide/records?follow=false`, {
      headers: { accept: "text/event-stream", ...headers },
    });
    expect(answer.status).toBe(200);
    return [...(await answer.text()).matchAll(/^id: (.*)\ndata: .*"value":(\d+)/gm)];
  };
  const events = await read({});
  expect(events.map(([, , value]) => value)).toEqual(written.map(({ value }) => value));
  const rest = await read({ "last-event-id": events[497]?.[1] ?? "" });
  expect(rest.map(([, , value]) => value)).toEqual(["498", "499"]);
});

test("input is read as its headers say, and as programs on Windows write it", async () => {
  const config = {
    "data.dir": join(directory, "headers"),
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": "127.0.0.1:0",
    "http.api.enable": "local",
  };
  await using node = await Node.start({ config, logger: silentLogger });
  const send = async (path: string, headers: Record<string, string>, body: string | Buffer): Promise<unknown[]> => {
    const answer = await fetch(`${urlOf(node)}/api/${path}`, { method: "POST", headers, body });
    return [answer.status, await answer.json()];
  };
  const one = [200, expect.objectContaining({ written: 1 })];
  const records = "topics/people/records";
  const text = { "content-type": "text/plain" };
  expect(await send(records, { ...text, "content-encoding": "deflate" }, deflateSync("Ann"))).toEqual(one);
  expect(await send(records, { ...text, "content-encoding": "x-gzip" }, gzipSync("Bob"))).toEqual(one);
  expect(await send(records, { "content-type": "text/plain; charset=ISO-8859-1" }, Buffer.from("J\u00f6rg", "latin1"))).toEqual(one);
  expect(await send(records, { "content-type": "Text/CSV" }, "name\nEve")).toEqual(one);
  expect(await send(records, json, '\ufeff{\r\n  "name": "Kim"\r\n}\r\n')).toEqual(one);
  expect(await send("admin/listTopics", json, "\ufeffnull")).toEqual([200, { result: ["people"] }]);
  const gzipped = gzipSync('{"names":["people"]}');
  expect(await send("metadata", { ...json, "content-encoding": "gzip" }, gzipped)).toEqual([200, expect.anything()]);
  expect(await send("metadata", { ...json, "content-encoding": "gzip" }, "{}")).toEqual([400, expect.anything()]);
  expect(await send(records, { ...text, "content-encoding": "zstd" }, "Zoe")).toEqual([415, expect.anything()]);
  const decodesBrotli = !isEarlierRelease(process.versions.node, "26.12.1");
  const brotli = { ...json, "content-encoding": "br" };
  expect(await send("metadata", brotli, brotliCompressSync("{}"))).toEqual([decodesBrotli ? 200 : 415, expect.anything()]);
  const bytes = (await send(records, text, Buffer.from("J\u00f6rg", "latin1")))[1];
  expect(bytes).toMatchObject({ hints: [expect.stringContaining("such as encoding=windows-1252")] });
  const values = (await linesOf(await fetch(`${urlOf(node)}/api/${records}`))).map((line) => (line as { value: unknown }).value);
  expect(values.slice(0, 5)).toEqual(["Ann", "Bob", "J\u00f6rg", { name: "Eve" }, { name: "Kim" }]);
});

test("common mistakes with curl are rejected with a hint that shows the correct request", async () => {
  const config = {
    "data.dir": join(directory, "joined"),
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": "127.0.0.1:0",
    "http.api.enable": "local",
  };
  await using node = await Node.start({ config, logger: silentLogger });
  const answer = await fetch(`${urlOf(node)}/api/topics/orders/records`, {
    method: "POST",
    headers: { "content-type": "application/x-www-form-urlencoded" },
    body: '{"id":1}{"id":2}',
  });
  expect([answer.status, await answer.text()]).toEqual([400, expect.stringContaining("--data-binary")]);
  const flat = await fetch(`${urlOf(node)}/api/admin/deleteTopics`, { method: "POST", headers: json, body: '["orders"]' });
  expect([flat.status, await flat.text()]).toEqual([400, expect.stringContaining("brackets of its own")]);
  const guessed = await fetch(`${urlOf(node)}/api/topics`);
  expect([guessed.status, await guessed.text()]).toEqual([404, expect.stringContaining("/api/admin/listTopics")]);
  const posted = async (path: string, body: string, type = "application/x-www-form-urlencoded"): Promise<unknown[]> => {
    const response = await fetch(`${urlOf(node)}/api/${path}`, { method: "POST", headers: { "content-type": type }, body });
    return [response.status, await response.text()];
  };
  expect(await posted("topics/orders", "{}")).toEqual([404, expect.stringContaining("/api/topics/orders/records")]);
  expect(await posted("listTopics", "")).toEqual([404, expect.stringContaining("/api/admin/listTopics")]);
  for (const body of ["{id:1}", "'{id:1}'"])
    expect(await posted("topics/orders/records", body)).toEqual([400, expect.stringContaining("single quotes")]);
  expect(await posted("topics/orders/records", '{"value":1,"partition":-1}')).toEqual([400, expect.not.stringContaining("--data-binary")]);
  const proxied = '{"records":[{"value":{"id":1}}]}';
  expect(await posted("topics/orders/records", proxied, "application/vnd.kafka.json.v2+json")).toEqual([
    400,
    expect.stringContaining("as application/json"),
  ]);
  expect((await posted("admin/groupLag", '["nobody"]'))[0]).toBe(404);
});

test("an EventSource that loses its connection before the first record gets what is written meanwhile", async () => {
  const config = { "data.dir": join(directory, "quiet"), "grpc.listeners": "127.0.0.1:0", "http.listeners": "127.0.0.1:0" };
  await using node = await Node.start({ config: { ...config, "http.api.enable": "local" }, logger: silentLogger });
  const url = `${urlOf(node)}/api/topics/quiet/records`;
  const write = (body: string): Promise<Response> => fetch(url, { method: "POST", headers: json, body });
  const textUntil = async (wanted: RegExp, headers: Record<string, string>): Promise<string> => {
    const stop = new AbortController();
    const answer = await fetch(`${url}?from=end`, { headers: { accept: "text/event-stream", ...headers }, signal: stop.signal });
    let text = "";
    for await (const chunk of answer.body as ReadableStream<Uint8Array>) {
      text += Buffer.from(chunk).toString();
      if (wanted.test(text)) break;
    }
    stop.abort();
    return text;
  };
  await write('{"n":1}');
  const id = /^id: (.*)$/m.exec(await textUntil(/^id: .*\n/m, {}))?.[1] ?? "";
  await write('{"n":2}');
  expect(await textUntil(/^data: {"topic".*\n\n/m, { "last-event-id": id })).toContain('"value":{"n":2}');
});

test("a cross-site link may open the console, but other cross-site requests get status 403", async () => {
  const config = { "data.dir": join(directory, "link"), "grpc.listeners": "127.0.0.1:0", "http.listeners": "127.0.0.1:0" };
  await using node = await Node.start({ config: { ...config, "http.api.enable": "local" }, logger: silentLogger });
  const link = { "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate" };
  expect(await statusOf(`${urlOf(node)}/`, link)).toBe(200);
  expect(await statusOf(`${urlOf(node)}/`, { ...link, "sec-fetch-mode": "no-cors" })).toBe(403);
  expect(await statusOf(`${urlOf(node)}/api/topics/orders/records`, link)).toBe(403);
});

test("a node that stops does not wait for the rest of an upload, and says that not all is written", async () => {
  const config = { "data.dir": join(directory, "upload"), "grpc.listeners": "127.0.0.1:0", "http.listeners": "127.0.0.1:0" };
  await using node = await Node.start({ config: { ...config, "http.api.enable": "local" }, logger: silentLogger });
  const url = `${urlOf(node)}/api/topics/uploads/records`;
  const upload = async (type: string): Promise<[number | undefined, string]> => {
    const request = httpRequest(url, { method: "POST", headers: { "content-type": type, "content-length": 1000 } });
    request.write('{"id":1}\n{"id":2');
    const [response] = (await once(request, "response")) as [IncomingMessage];
    const [body] = (await once(response.setEncoding("utf8"), "data")) as [string];
    request.on("error", () => {}).destroy();
    return [response.statusCode, body];
  };
  const lines = upload("text/plain");
  const values = upload("application/json");
  // The first line is written while the rest is still to come.
  const follower = (await fetch(`${url}?follow&limit=1`)).text();
  expect(await follower).toContain('"value":{"id":1}');
  await node.close();
  expect(await lines).toEqual([503, expect.stringContaining('"written":1')]);
  expect(await values).toEqual([503, expect.stringContaining("stopping")]);
});

test("the API is off where http.listeners was opened without it", async () => {
  const config = { "data.dir": join(directory, "metrics"), "grpc.listeners": "127.0.0.1:0", "http.listeners": "127.0.0.1:0" };
  await using node = await Node.start({ config, logger: silentLogger });
  expect((await fetch(`${urlOf(node)}/metrics`)).status).toBe(200);
  const answer = await fetch(`${urlOf(node)}/api/describeCluster`, { method: "POST", headers: json });
  expect([answer.status, await answer.text()]).toEqual([403, expect.stringContaining("http.api.enable=true")]);
});

test("web pages from elsewhere, rebound names and forwarded requests get nothing", async () => {
  const config = {
    "data.dir": join(directory, "pages"),
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": "127.0.0.1:0",
    "http.api.enable": "local",
  };
  await using node = await Node.start({ config, logger: silentLogger });
  const url = `${urlOf(node)}/api/topics/orders/records`;
  expect(await statusOf(url, { "sec-fetch-site": "cross-site" })).toBe(403);
  expect(await statusOf(url, { "sec-fetch-site": "same-site", origin: "http://localhost:3000" })).toBe(403);
  expect(await statusOf(url, { host: "attacker.example" })).toBe(421);
  expect(await statusOf(url, { "x-forwarded-for": "192.0.2.1" })).toBe(403);
  // The default of nginx before 1.29.7.
  const proxy = connect(node.httpAddress?.port ?? 0, "127.0.0.1").setEncoding("utf8");
  proxy.write("GET /api/topics/orders/records HTTP/1.0\r\nhost: localhost\r\nconnection: close\r\n\r\n");
  expect((await once(proxy, "data"))[0]).toContain("403 Forbidden");
  proxy.destroy();
  expect(await statusOf(url, {})).toBe(404);
});

test("a proxy may pass on the host of a permitted origin, which opens nothing to other pages of that name", async () => {
  const config = {
    "data.dir": join(directory, "ingress"),
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": "127.0.0.1:0",
    "http.api.enable": "true",
    "http.api.origins": "https://ottla.example",
  };
  await using node = await Node.start({ config, logger: silentLogger });
  const [url, host] = [`${urlOf(node)}/api/`, "ottla.example"];
  expect(await statusOf(url, { host })).toBe(200);
  expect(await statusOf(url, { host, origin: "https://ottla.example", "sec-fetch-site": "same-origin" })).toBe(200);
  expect(await statusOf(url, { host, "sec-fetch-site": "cross-site" })).toBe(403);
  expect(await statusOf(url, { host, origin: "http://ottla.example" })).toBe(421);
  for (const other of ["ottla.example:9094", "a.ottla.example"]) expect(await statusOf(url, { host: other })).toBe(421);
  expect(await statusOf(`${urlOf(node)}/metrics`, { host })).toBe(421);
});

test("a node can be told to let nobody change anything over HTTP", async () => {
  const config = {
    "data.dir": join(directory, "read-only"),
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": "127.0.0.1:0",
    "http.api.enable": "local",
    "http.api.read.only": "true",
  };
  await using node = await Node.start({ config, logger: silentLogger });
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  await ottla.admin().createTopic({ name: "orders" });
  const statusOfPost = async (path: string, body: string): Promise<number> =>
    (await fetch(`${urlOf(node)}/api/${path}`, { method: "POST", headers: json, body })).status;
  expect(await statusOfPost("topics/orders/records", '{"id":1}')).toBe(403);
  expect(await statusOfPost("deleteTopics", '{"names":["orders"]}')).toBe(403);
  expect(await statusOfPost("admin/deleteTopics", '[["orders"]]')).toBe(403);
  expect(await statusOfPost("metadata", '{"names":["other"],"allowAutoCreation":true}')).toBe(403);
  expect(await statusOfPost("metadata", '{"names":["orders"]}')).toBe(200);
  expect(await statusOfPost("admin/describeTopics", "[]")).toBe(200);
  expect((await fetch(`${urlOf(node)}/api/topics/orders/records`)).status).toBe(200);
});

test.each([
  ["asks for users too", "SASL_PLAINTEXT"],
  ["leaves that to gRPC's", "PLAINTEXT"],
])("a user's ACLs apply over HTTP too, also if the HTTP listener %s", async (_, protocol) => {
  const config = {
    "data.dir": join(directory, `users-${protocol}`),
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": "127.0.0.1:0",
    "http.api.enable": "true",
    "grpc.security.protocol": "SASL_PLAINTEXT",
    "http.security.protocol": protocol,
    "sasl.initial.users": "admin=secret,ann=pencil",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:admin",
  };
  await using node = await Node.start({ config, logger: silentLogger });
  await using admin = new Ottla({ bootstrap: node.bootstrap, user: "admin", password: "secret", logger: false });
  await admin.admin().createTopic({ name: "orders" });
  const url = `${urlOf(node)}/api/topics/orders/records`;
  const send = async (user: string): Promise<Response> => {
    const authorization = `Basic ${Buffer.from(user).toString("base64")}`;
    return fetch(url, { method: "POST", headers: { ...json, authorization }, body: '{"id":1}' });
  };
  const write = async (user: string): Promise<number> => (await send(user)).status;
  expect((await fetch(url)).status).toBe(401);
  expect(await write("ann:wrong")).toBe(401);
  expect(await write("ann:pencil")).toBe(403);
  expect(await write("admin:secret")).toBe(200);

  const ann = { authorization: `Basic ${Buffer.from("ann:pencil").toString("base64")}` };
  await admin.admin().createAcls([{ principal: "User:ann", resourceType: "topic", resource: "orders", operation: "describe" }]);
  for (const query of ["", "?follow", "?from=end"])
    for (const accept of ["*/*", "text/event-stream"]) {
      const denied = await fetch(`${url}${query}`, { headers: { ...ann, accept } });
      expect([denied.status, await denied.json()]).toMatchObject([403, { error: "TOPIC_AUTHORIZATION_FAILED" }]);
    }

  // The permission is checked before the body is parsed.
  for (const call of ["createAcls", "admin/createAcls"])
    expect((await fetch(`${urlOf(node)}/api/${call}`, { method: "POST", headers: ann, body: "{" })).status).toBe(403);

  await admin.admin().createAcls([{ principal: "User:ann", resourceType: "topic", resource: "orders", operation: "read" }]);
  expect(await (await send("ann:pencil")).json()).toMatchObject({ error: "TOPIC_AUTHORIZATION_FAILED", written: 0 });
  const follower = await fetch(`${url}?follow`, { headers: ann });
  await admin.admin().deleteUsers(["ann"]);
  // The connection breaks, so that nobody waits for records that never come.
  await expect(follower.text()).rejects.toThrow();
});
