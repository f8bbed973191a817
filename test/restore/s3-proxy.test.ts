import dns from "node:dns";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import net, { type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Duplex } from "node:stream";
import { text } from "node:stream/consumers";
import { inspect } from "node:util";
import { Authority } from "@ottla/certificates";
import { nodeClock, type ObjectStore } from "@ottla/host";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { NodeDisk } from "../../packages/host/src/node/disk/node-disk.ts";
import { nodeObjectStores } from "../../packages/host/src/node/object-stores/node-object-stores.ts";
import type { S3Options } from "../../packages/host/src/node/object-stores/s3/s3-client.ts";

type Scheme = "http" | "https";

const { signal } = new AbortController();
const LOGIN = "me:hunter%2F2";
const AUTHORIZATION = `Basic ${Buffer.from("me:hunter/2").toString("base64")}`;
const pems = { store: "", proxy: "" };
let directory = "";

beforeAll(async () => {
  const { authority } = await Authority.create();
  pems.store = await authority.issue({ kind: "node", id: 1, hosts: ["store.test", "127.0.0.1"] }, 1);
  pems.proxy = await authority.issue({ kind: "node", id: 2, hosts: ["proxy.test"] }, 1);
  directory = mkdtempSync(join(tmpdir(), "ottla-proxy-"));
  writeFileSync(join(directory, "ca.pem"), authority.certificate);
  // A server on loopback gets no proxy, so the servers have names. All of them stand for loopback, and no DNS server is asked.
  const { lookup } = dns;
  const onLoopback = (_host: string, ...rest: unknown[]): unknown => Reflect.apply(lookup, dns, ["127.0.0.1", ...rest]);
  const spy = vi.spyOn(dns, "lookup").mockImplementation(onLoopback);
  return () => spy.mockRestore();
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

async function listen(scheme: Scheme, pem: string, handle: http.RequestListener): Promise<{ server: http.Server; port: number }> {
  const server = scheme === "https" ? https.createServer({ key: pem, cert: pem }, handle) : http.createServer(handle);
  const sockets = new Set<Duplex>();
  server.on("connection", (socket) => sockets.add(socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return { server, port: (server.address() as AddressInfo).port };
}

/** A server that keeps one object, and a proxy that can reach only that server. */
async function rig(storeScheme: Scheme, proxyScheme: Scheme = "http") {
  const atStore: http.IncomingHttpHeaders[] = [];
  let object = "";
  const { port } = await listen(storeScheme, pems.store, (request, response) => {
    atStore.push(request.headers);
    void text(request).then((body) => (request.method === "PUT" ? ((object = body), response.end()) : response.end(object)));
  });
  const proxy = {
    requests: [] as string[],
    /** What it answers instead of passing a request on. */
    fault: null as number | "silence" | null,
  };
  const outcomeOf = ({ method, url, headers }: http.IncomingMessage): typeof proxy.fault => {
    proxy.requests.push(`${method} ${url}`);
    return headers["proxy-authorization"] === AUTHORIZATION ? proxy.fault : 407;
  };
  const { server, port: proxyPort } = await listen(proxyScheme, pems.proxy, (request, response) => {
    const outcome = outcomeOf(request);
    if (outcome === "silence") return;
    if (outcome !== null) return void response.writeHead(outcome).end("<html>Not with hunter/2</html>");
    const { "proxy-authorization": _, ...headers } = request.headers;
    const options = { host: "127.0.0.1", port, method: request.method, path: new URL(request.url!).pathname, headers, agent: false };
    request.pipe(http.request(options, (answer) => answer.pipe(response.writeHead(answer.statusCode!, answer.headers))));
  });
  server.on("connect", (request: http.IncomingMessage, client: Duplex) => {
    client.on("error", () => {});
    const outcome = outcomeOf(request);
    if (outcome === "silence") return void client.resume();
    if (outcome !== null) return void client.end(`HTTP/1.1 ${outcome} Not with hunter/2\r\n\r\n`);
    const upstream = net.connect(port, "127.0.0.1", () => client.write("HTTP/1.1 200 OK\r\n\r\n"));
    upstream.on("error", () => client.destroy());
    client.pipe(upstream).pipe(client);
  });
  const variable = `${storeScheme.toUpperCase()}_PROXY`;
  const origin = `${proxyScheme}://proxy.test:${proxyPort}`;
  const open = ({ host = "store.test", login = LOGIN, query = "", ...options }: Choices = {}): ObjectStore => {
    const environment = {
      AWS_ACCESS_KEY_ID: "key-id",
      AWS_SECRET_ACCESS_KEY: "secret",
      AWS_CA_BUNDLE: join(directory, "ca.pem"),
      [variable]: origin.replace("//", `//${login}@`),
      ...options.environment,
    };
    const times = { firstPauseMs: 1, ...options.times };
    const stores = nodeObjectStores({ ...options, disk: new NodeDisk(), clock: nodeClock, environment, times });
    const store = stores.open(`s3://backups/shop?endpoint=${storeScheme}://${host}:${port}${query}`);
    onTestFinished(() => store.close());
    return store;
  };
  return { open, proxy, server, atStore, port, origin, variable };
}

type Choices = Partial<S3Options> & { host?: string; login?: string; query?: string };

async function writeAndRead(store: ObjectStore): Promise<void> {
  const content = "abc".repeat(100_000);
  await store.put("a", [Buffer.from(content)], signal);
  expect(Buffer.from(await store.get("a", null, signal)).toString()).toBe(content);
}

const failureOf = (store: ObjectStore): Promise<unknown> =>
  store.get("a", null, signal).then(
    () => expect.unreachable(),
    (error: unknown) => error,
  );

describe.each<Scheme>(["https", "http"])("a store with %s", (scheme) => {
  test.each<Scheme>(["http", "https"])("is reached through a proxy with %s, whose credentials it does not get", async (proxyScheme) => {
    const { open, proxy, atStore, port } = await rig(scheme, proxyScheme);
    await writeAndRead(open());
    const url = `http://store.test:${port}/backups/shop/a`;
    expect(proxy.requests).toEqual(scheme === "https" ? [`CONNECT store.test:${port}`] : [`PUT ${url}`, `GET ${url}`]);
    for (const headers of atStore) expect([headers.host, headers["proxy-authorization"]]).toEqual([`store.test:${port}`, undefined]);
  });

  test.each<Choices>([{ environment: { no_proxy: ".test" } }, { host: "127.0.0.1" }])("is reached directly with %j", async (choices) => {
    const { open, proxy } = await rig(scheme);
    await writeAndRead(open(choices));
    expect(proxy.requests).toEqual([]);
  });

  test.each<[string, string, Choices, number | "silence" | null]>([
    ["refused", "check the user and the password in", { login: "me:hunter3" }, null],
    ["refused", "HTTP 403; check that the proxy may and can reach the server", {}, 403],
    ["unavailable", "HTTP 503", {}, 503],
    ["unavailable", "for 20 ms", { times: { idleMs: 20 } }, "silence"],
  ])("is %s if the proxy fails, and the error names the proxy: %s", async (kind, message, choices, fault) => {
    const { open, proxy, origin, variable } = await rig(scheme);
    proxy.fault = fault;
    const failure = await failureOf(open(choices));
    expect(failure).toMatchObject({ kind, message: expect.stringContaining(message) });
    expect(String(failure)).toContain(`through the proxy ${origin} (${variable})`);
    expect(inspect(failure)).not.toContain("hunter");
    proxy.fault = null;
    await writeAndRead(open());
  });

  test("is unavailable while the proxy is down", async () => {
    const { open, server, variable } = await rig(scheme);
    await once(server.close(), "close");
    expect(await failureOf(open())).toMatchObject({ kind: "unavailable", message: expect.stringContaining(`; check ${variable}`) });
  });

  test("gets no request through a proxy whose certificate is not trusted", async () => {
    const { open, proxy } = await rig(scheme, "https");
    const failure = await failureOf(open({ environment: { AWS_CA_BUNDLE: "" } }));
    expect(failure).toMatchObject({ kind: "refused", message: expect.stringContaining("if the proxy has a private CA") });
    expect(proxy.requests).toEqual([]);
  });
});

test.each(["proxy.test", "other.test"])("the store's certificate is checked in a tunnel, and is not valid for %s", async (host) => {
  const { open, proxy, atStore } = await rig("https");
  expect(await failureOf(open({ host }))).toMatchObject({ kind: "refused", message: expect.stringContaining("altnames") });
  expect([proxy.requests.length, atStore.length]).toEqual([1, 0]);
});

test("closing the store ends a tunnel that the proxy has not confirmed", async () => {
  const { open, proxy, server } = await rig("https");
  proxy.fault = "silence";
  const store = open({ times: { idleMs: 3_600_000 } });
  const failure = failureOf(store);
  const [, client] = await once(server, "connect");
  store.close();
  await once(client, "end");
  expect(String(await failure)).toContain("the store was closed");
});

test("the provider of a role's credentials is given the proxy too", async () => {
  const { open, proxy, port } = await rig("https");
  const loadChain: S3Options["loadChain"] = () => ({
    defaultProvider: (options) => async () => {
      const agent = options.clientConfig?.requestHandler.httpsAgent;
      const [response] = await once(https.get(`https://store.test:${port}/`, { agent }), "response");
      await text(response);
      return { accessKeyId: "role", secretAccessKey: "secret" };
    },
  });
  await open({ host: "127.0.0.1", query: "&credentials=chain", loadChain }).get("a", null, signal);
  expect(proxy.requests).toEqual([`CONNECT store.test:${port}`]);
});
