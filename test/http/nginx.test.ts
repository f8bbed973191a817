import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { get, type IncomingMessage } from "node:http";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { Ottla } from "@ottla/client";
import { LocalProxies, nodeHost } from "@ottla/host";
import { describe, expect, onTestFinished, test } from "vitest";
import { NodeProcess } from "../rigs/node-process.ts";
import { freePorts } from "../rigs/ports.ts";
import { browserPath } from "../console/browser.ts";
import { Browsing } from "../console/browsing.test.kit.ts";
import { Subscriber } from "./event-source.test.kit.ts";

const folders = [...(process.env["PATH"] ?? "").split(delimiter), "/usr/sbin"];
const nginx = folders.map((folder) => join(folder, "nginx")).find((path) => existsSync(path));

const BARE = "location / { proxy_pass http://ottla; }";
const include = (file: string): string => `include "${fileURLToPath(new URL(`../../deploy/nginx/${file}`, import.meta.url))}";`;

/** Starts nginx with these lines in its `server` block. Returns its URL, and a function that starts the node behind it. */
async function proxy(lines: string, apiEnable = "true"): Promise<{ url: string; startNode(): Promise<NodeProcess> }> {
  const directory = await mkdtemp(join(tmpdir(), "ottla-nginx-"));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const [port, nodePort] = await freePorts(2);
  const url = `http://127.0.0.1:${port}`;
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path ${kind};`).join(" ");
  const upstream = `upstream ottla { server 127.0.0.1:${nodePort}; keepalive 16; }`;
  const http = `http { access_log off; ${temporary} ${upstream} server { listen 127.0.0.1:${port}; ${lines} } }`;
  await writeFile(join(directory, "nginx.conf"), `daemon off; master_process off; pid nginx.pid; events {} ${http}`);
  const child = spawn(nginx ?? "", ["-p", directory, "-c", "nginx.conf", "-e", "error.log"], { stdio: "ignore" });
  const exited = once(child, "exit");
  onTestFinished(async () => {
    child.kill("SIGKILL");
    await exited;
  });
  await expect.poll(() => statusOf(url, "/healthz")).toBe(502);
  const settings = {
    listeners: "127.0.0.1:0",
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": `127.0.0.1:${nodePort}`,
    "http.api.enable": apiEnable,
    "http.api.origins": url,
  };
  return { url, startNode: () => NodeProcess.start({ dataDir: join(directory, "data"), settings }) };
}

/** Sends the path as it is, whereas `fetch` would normalize it. */
async function request(url: string, path: string): Promise<IncomingMessage> {
  return ((await once(get(url, { path, agent: false }), "response")) as [IncomingMessage])[0];
}

async function statusOf(url: string, path: string): Promise<number | undefined> {
  return (await request(url, path)).resume().statusCode;
}

function write(url: string, value: string): Promise<Response> {
  return fetch(`${url}/api/topics/orders/records`, { method: "POST", headers: { "content-type": "text/plain" }, body: value });
}

describe.skipIf(nginx === undefined)("behind nginx, if it is installed", () => {
  test.each([
    ["a bare proxy_pass", "stop", BARE],
    ["a bare proxy_pass", "kill", BARE],
    ["api.conf", "kill", include("api.conf")],
  ] as const)("with %s, an export that is cut off (%s) fails", async (_, how, lines) => {
    const { url, startNode } = await proxy(lines);
    await using node = await startNode();
    {
      await using ottla = new Ottla({ bootstrap: node.bootstrap });
      // More than the buffers of the sockets hold, so that the export cannot finish while nobody reads it.
      const records = Array.from({ length: 500 }, () => ({ value: "x".repeat(100_000) }));
      await ottla.producer().sendAll("orders", records);
    }
    const whole = await text(await request(url, "/api/topics/orders/records?limit=20"));
    expect(
      whole
        .trimEnd()
        .split("\n")
        .map((line) => JSON.parse(line) as unknown),
    ).toHaveLength(20);
    const response = await request(url, "/api/topics/orders/records");
    await node[how]();
    await expect(text(response)).rejects.toMatchObject({ code: "ECONNRESET" });
  });

  test.skipIf(process.platform !== "linux")("a plain proxy_pass over HTTP/1.1 does not count as a local program", async () => {
    // What nginx sends by default from 1.29.7 on.
    const { url, startNode } = await proxy(`proxy_http_version 1.1; proxy_set_header Connection ""; ${BARE}`, "local");
    await using node = await startNode();
    const response = await request(url, "/api/");
    expect([response.statusCode, await text(response)]).toEqual([403, expect.stringContaining("nginx")]);
    expect([await statusOf(url, "/readyz"), await statusOf(`http://${node.http}`, "/api/")]).toEqual([200, 200]);
  });

  test.skipIf(process.platform !== "linux")("a connection that its peer has closed already counts as that of the proxy", async () => {
    await proxy(BARE);
    await using server = createServer({ allowHalfOpen: true }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
    const [socket] = (await once(server, "connection")) as [Socket];
    await once(client.destroy(), "close");
    const name = await new LocalProxies(nodeHost().clock).nameAt(socket);
    socket.destroy();
    // Other tests may run a proxy of another name.
    expect(name).not.toBe(null);
  });

  test("with api.conf, an EventSource outlasts a restart", async () => {
    const { url, startNode } = await proxy(include("api.conf"));
    await using first = await startNode();
    await write(url, "before");
    using subscriber = new Subscriber(`${url}/api/topics/orders/records`);
    await expect.poll(() => subscriber.values).toEqual(["before"]);
    await first.stop();
    const { responses } = subscriber;
    await expect.poll(() => subscriber.responses).toBeGreaterThan(responses + 1);
    expect([await statusOf(url, "/api/topics/orders/records"), (await write(url, "lost")).status]).toEqual([502, 502]);
    await using _ = await startNode();
    await write(url, "after");
    await expect.poll(() => subscriber.values).toEqual(["before", "after"]);
  });

  test.skipIf(browserPath === null)("with a bare proxy_pass, the console's live view outlasts a restart", async () => {
    const { url, startNode } = await proxy(BARE);
    await using first = await startNode();
    await write(url, "before");
    await using browsing = await Browsing.start();
    const page = await browsing.open(`${url}/#/topics/orders/records`);
    await page.getByLabel("Live").check();
    await page.getByText("1 record, waiting for more").waitFor();
    const failed = page.waitForResponse((response) => response.status() === 502 && response.request().resourceType() === "eventsource");
    await Promise.all([first.stop(), failed]);
    await using _ = await startNode();
    await write(url, "after");
    await page.getByText("2 records, waiting for more").waitFor();
  });

  test.each(["true", "local"])("monitoring.conf exposes only metrics and health checks, with http.api.enable=%s", async (apiEnable) => {
    const { url, startNode } = await proxy(include("monitoring.conf"), apiEnable);
    await using _ = await startNode();
    for (const path of ["/metrics", "/healthz", "/readyz?exclude=replicas"]) expect([path, await statusOf(url, path)]).toEqual([path, 200]);
    for (const path of ["/", "/console.js", "/api", "/api/", "/metrics/../api/", "/metrics/%2e%2e/api/"])
      expect([path, await statusOf(url, path)]).toEqual([path, 404]);
    expect(await text(await request(url, "/api/topics/..%2f..%2fhealthz"))).toBe("ok\n");
  });
});
