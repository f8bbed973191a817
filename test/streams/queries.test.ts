import { get, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { Ottla, string, topic } from "@ottla/client";
import { type App, type Program, run, stream, tumbling } from "@ottla/streams";
import { silentLogger } from "@ottla/host";
import { TestNode } from "@ottla/testbed";
import { expect, test } from "vitest";

const words = topic("words", string());
const START = Date.parse("2026-01-01T10:00:00Z");
/** Enough for each of three partitions. */
const letters = "abcdefghijkl".split("");

interface StartOptions {
  readonly listen?: number | string | null;
  readonly listenSecret?: string | false;
  readonly program?: Program;
}

/** Counts words, in all and by minute, in any number of processes. */
async function counting() {
  const node = await TestNode.start();
  const ottla = new Ottla({ bootstrap: node.bootstrap });
  await ottla.admin().createTopic({ name: "words", partitions: 3 });
  const byWord = stream(words).groupBy((word) => word);
  const counts = byWord.count({ name: "counts" });
  const frequent = counts.filter((count) => count > 1);
  const perMinute = byWord.window(tumbling("1m")).count({ name: "per-minute" });
  const busy = perMinute.filter((count) => count > 1);
  let processes = 0;
  return {
    node,
    ottla,
    counts,
    frequent,
    perMinute,
    busy,
    start: ({ listen = 0, listenSecret, program = [counts, frequent, busy] }: StartOptions = {}): Promise<App> =>
      run(program, {
        bootstrap: node.bootstrap,
        id: "counting",
        logger: silentLogger,
        listenSecret,
        ...(listen === null ? {} : { listen }),
        stateDirectory: join(node.directory, `state-${processes++}`),
      }),
    send: (some: readonly string[], timestamp = START) =>
      ottla.producer().sendAll(
        words,
        some.map((value) => ({ value, timestamp })),
      ),
    async [Symbol.asyncDispose]() {
      await ottla.close();
      await node[Symbol.asyncDispose]();
    },
  };
}

const entriesOf = async <V, K>(all: AsyncIterable<readonly [K, V]>): Promise<(readonly [K, V])[]> => {
  const found: (readonly [K, V])[] = [];
  for await (const entry of all) found.push(entry);
  return found.sort(([one], [other]) => (JSON.stringify(one) < JSON.stringify(other) ? -1 : 1));
};

test("each process answers for the whole program, also when one of them goes", async () => {
  await using rig = await counting();
  const { counts, frequent, perMinute, busy, start, send } = rig;
  await using one = await start();
  const two = await start();
  await expect.poll(() => Math.min(one.status.partitions.length, two.status.partitions.length)).toBeGreaterThan(0);
  await send([...letters, "a"]);
  const expected = letters.map((letter) => [letter, letter === "a" ? 2 : 1]);
  for (const app of [one, two]) {
    await expect.poll(() => entriesOf(app.store(counts).all())).toEqual(expected);
    expect(await Promise.all(letters.map((letter) => app.store(counts).get(letter)))).toEqual(expected.map(([, count]) => count));
    expect(await app.store(counts).get("unknown")).toBeNull();
    expect(await entriesOf(app.store(frequent).all())).toEqual([["a", 2]]);
    expect(await app.store(perMinute).get("a", { from: START })).toEqual([{ start: START, end: START + 60_000, value: 2 }]);
    expect(await entriesOf(app.store(perMinute).all({ from: START }))).toHaveLength(letters.length);
    expect(await Promise.all(["a", "b"].map((letter) => app.store(busy).get(letter, { from: START })))).toMatchObject([[{ value: 2 }], []]);
  }
  await Promise.all([two.close(), entriesOf(one.store(counts).all())]);
  expect(await entriesOf(one.store(counts).all())).toEqual(expected);
});

test("pages and services ask by HTTP", async () => {
  await using rig = await counting();
  await using one = await rig.start();
  await using two = await rig.start();
  await rig.send([...letters, "<b>", "a"]);
  const ask = (path: string, { app = one, ...init }: RequestInit & { readonly app?: App } = {}): Promise<Response> =>
    fetch(`http://${app.address}${path}`, init);
  const json = async (path: string, app?: App): Promise<unknown> => (await ask(path, { ...(app && { app }) })).json();
  const stores = [
    { name: "counts", windows: false },
    { name: "per-minute", windows: true },
    { name: "counts.filter", windows: false },
    { name: "per-minute.filter", windows: true },
  ];
  expect(await json("/stores")).toEqual({ program: "counting", stores });
  for (const app of [one, two])
    await expect.poll(() => json("/stores/counts?key=%3Cb%3E", app)).toEqual({ results: [{ key: "<b>", value: 1 }], complete: true });
  expect(await json("/stores/counts?keyBase64=PGI+")).toEqual({ results: [{ key: "<b>", value: 1 }], complete: true });
  expect(await json("/stores/counts?key=nobody")).toEqual({ results: [], complete: true });
  expect(await json("/stores/counts?limit=5")).toMatchObject({ results: { length: 5 }, complete: false });
  // Another partition may be behind that of "<b>".
  await expect.poll(() => json("/stores/counts.filter")).toEqual({ results: [{ key: "a", value: 2 }], complete: true });
  const [start, end] = ["2026-01-01T10:00:00.000Z", "2026-01-01T10:01:00.000Z"];
  await expect
    .poll(() => json(`/stores/per-minute?key=a&from=${start}`))
    .toEqual({ results: [{ key: "a", start, end, value: 2 }], complete: true });

  const errors = [
    ["/stores/%", 404, /no store "%"/],
    ["/stores/count", 404, /no store "count"; it has counts, per-minute/],
    ["/", 404, /the paths are \/stores and/],
    ["/stores/counts?from=-10m", 400, /parameter from: this store accepts key, keyBase64, limit/],
    ["/stores/counts?limit=0", 400, /from 1 to 10000/],
    ["/stores/counts?keyBase64=%3Cb%3E", 400, /"<b>": it must be bytes in base64/],
    ["/stores/per-minute?from=today", 400, /"today".* such as -10m/],
    ["/stores/per-minute?from=-tomorrow", 400, /"-tomorrow": it must be a time span/],
  ] as const;
  for (const [path, status, error] of errors) {
    const response = await ask(path);
    expect([response.status, await response.json()]).toEqual([status, { error: expect.stringMatching(error) }]);
  }
  expect((await ask("/stores", { method: "DELETE" })).status).toBe(405);
  const { port } = new URL(`http://${one.address}`);
  const { statusCode } = await new Promise<IncomingMessage>((resolve, reject) =>
    get({ port, path: "/stores", headers: { host: "example.com" } }, (response) => resolve(response.resume())).once("error", reject),
  );
  expect(statusCode).toBe(403);
});

test.each([
  ["here", /listen: "here": it must be a port/],
  [70_000, /from 0 to 65535/],
])("the address %s is refused", async (listen, message) => {
  await using rig = await counting();
  await expect(rig.start({ listen })).rejects.toThrow(message);
});

test("a port in use fails the start, and a query fails with advice if another process does not listen", async () => {
  await using rig = await counting();
  await using one = await rig.start();
  await expect(rig.start({ listen: one.address })).rejects.toThrow(/Cannot listen on 127.*in use/);
  await using silent = await rig.start({ listen: null });
  await expect.poll(() => silent.status.partitions.length).toBeGreaterThan(0);
  await expect(entriesOf(one.store(rig.counts).all())).rejects.toThrow(
    /"counts", which .*does not listen: start it with the option listen/,
  );
  await expect(Promise.all(letters.map((letter) => silent.store(rig.counts).get(letter)))).rejects.toThrow(/Set the option listen/);
});

test("a listener beyond loopback needs a secret of 16 characters, which no error shows", async () => {
  await using rig = await counting();
  await expect(rig.start({ listen: "0.0.0.0:0" })).rejects.toThrow(/Cannot listen on 0.0.0.0:0 without the option listenSecret/);
  await expect(rig.start({ listenSecret: "pencil" })).rejects.toThrow(/^Cannot use listenSecret: (?!.*pencil).*at least 16/);
});

test("with a secret, only processes and clients that know it read the tables", async () => {
  await using rig = await counting();
  const listenSecret = "a-long-enough-secret";
  await using one = await rig.start({ listenSecret });
  await using other = await rig.start({ listenSecret });
  await rig.send(letters);
  await expect.poll(() => other.status.partitions.length).toBeGreaterThan(0);
  await expect.poll(async () => (await entriesOf(one.store(rig.counts).all())).length).toBe(letters.length);
  const statusOf = async (path: string, init: RequestInit): Promise<number> => (await fetch(`http://${one.address}${path}`, init)).status;
  expect([
    await statusOf("/stores/counts", {}),
    await statusOf("/stores/counts", { headers: { authorization: "Bearer another-long-secret" } }),
    await statusOf("/processes/1", { method: "POST", body: "{}" }),
    await statusOf("/stores/counts", { headers: { authorization: `Bearer ${listenSecret}`, "x-forwarded-for": "192.0.2.1" } }),
  ]).toEqual([401, 401, 401, 200]);
});

test("without a secret, web pages and proxies cannot read the tables on loopback", async () => {
  await using rig = await counting();
  await using app = await rig.start();
  for (const headers of [{ origin: "http://127.0.0.1:8080" }, { origin: "https://example.com" }, { "x-forwarded-for": "192.0.2.1" }]) {
    const response = await fetch(`http://${app.address}/stores`, { headers });
    expect([response.status, response.headers.get("access-control-allow-origin")]).toEqual([403, null]);
  }
});

test.each([false, "a-long-enough-secret"] as const)("with listenSecret: %s, CORS allows pages of the same host", async (listenSecret) => {
  await using rig = await counting();
  await using app = await rig.start({ listenSecret });
  const allowed = async (origin: string): Promise<unknown[]> => {
    const { ok, headers } = await fetch(`http://${app.address}/stores`, { method: "OPTIONS", headers: { origin } });
    return [ok, headers.get("access-control-allow-origin"), headers.get("access-control-allow-headers")];
  };
  expect(await allowed("http://127.0.0.1:8080")).toEqual([true, "http://127.0.0.1:8080", "authorization"]);
  expect(await allowed("https://example.com")).toEqual([true, null, null]);
});

test("a query fails with the reason if another process runs a version of the program without that table", async () => {
  await using rig = await counting();
  const { counts, frequent, perMinute } = rig;
  await using one = await rig.start();
  await using former = await rig.start({ program: [counts, perMinute] });
  await expect.poll(() => former.status.partitions.length).toBeGreaterThan(0);
  expect(await entriesOf(one.store(counts).all())).toEqual([]);
  await expect(entriesOf(one.store(frequent).all())).rejects.toThrow(
    /runs another version of the program, in which "counts.filter" is missing/,
  );
  expect(() => former.store(frequent)).toThrow(/table that is not part of the program/);
});
