import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { connect } from "node:net";
import { expect, test } from "vitest";
import { type HttpClient, HttpListener, type HttpListenerContext } from "./http-listener.ts";

const observed: HttpListenerContext = {
  hostNames: ["node-1.example"],
  origins: [],
  refusal: () => Promise.resolve(null),
  health: () => ({ live: true, serving: true, ready: true, reasons: [] }),
  samples: () => [],
  onError: () => {},
  api: { refusal: () => Promise.resolve("off"), handle: () => Promise.resolve() },
};

/** Sends a request line as it is, which fetch would correct before, and returns the status of the answer. */
async function ask(port: number, line: string, host = "ottla"): Promise<number> {
  const socket = connect(port, "127.0.0.1").setEncoding("utf8");
  socket.write(`${line}\r\nhost: ${host}\r\nconnection: close\r\n\r\n`);
  const [answer] = (await once(socket, "data")) as [string];
  socket.destroy();
  return Number(answer.split(" ")[1]);
}

test("a path that is no URL is answered like any other unknown one", async () => {
  const listener = await HttpListener.open({ host: "127.0.0.1", port: 0 }, observed, undefined);
  for (const path of ["//", "//[", "http://[", "//ottla:99999/metrics", "*", "/nowhere"])
    expect([path, await ask(listener.address.port, `GET ${path} HTTP/1.1`)]).toEqual([path, 404]);
  expect(await ask(listener.address.port, "GET /healthz?from=probe HTTP/1.1")).toBe(200);
  await listener.close();
});

test("a request that writes outside of the API is told where records are written", async () => {
  const listener = await HttpListener.open({ host: "127.0.0.1", port: 0 }, observed, undefined);
  const response = await fetch(`http://127.0.0.1:${listener.address.port}/topics/orders`, { method: "POST", body: "{}" });
  expect([response.status, await response.text()]).toEqual([405, expect.stringContaining("POST /api/topics/TOPIC/records")]);
  await listener.close();
});

test.runIf(process.platform === "linux")("accepted connections have TCP keepalive turned on", async () => {
  const listener = await HttpListener.open({ host: "127.0.0.1", port: 0 }, observed, undefined);
  const { port } = listener.address;
  const socket = connect(port, "127.0.0.1");
  await once(socket, "connect");
  socket.write("GET /healthz HTTP/1.1\r\nhost: ottla\r\n\r\n");
  await once(socket, "data");
  const own = `:${port.toString(16).toUpperCase().padStart(4, "0")}`;
  const connections = (await readFile("/proc/net/tcp", "utf8")).split("\n").map((line) => line.trim().split(/\s+/));
  // The columns: number, own address, address of the peer, state (1: connected), queues, timer (2: looks for the peer).
  const accepted = connections.find(([, address, , state]) => address?.endsWith(own) && state === "01");
  expect(accepted?.[5]).toMatch(/^02:/);
  socket.destroy();
  await listener.close();
});

test("a request has room for two event ids of 10,000 partitions", async () => {
  const listener = await HttpListener.open({ host: "127.0.0.1", port: 0 }, observed, undefined);
  const id = "z".repeat(121_000);
  expect(await ask(listener.address.port, `GET /healthz?after=${id} HTTP/1.1\r\nlast-event-id: ${id}`)).toBe(200);
  await listener.close();
});

test("a URL with an unescaped non-ASCII character gets status 400 and a hint to encode it", async () => {
  const listener = await HttpListener.open({ host: "127.0.0.1", port: 0 }, observed, undefined);
  const socket = connect(listener.address.port, "127.0.0.1").setEncoding("utf8");
  socket.write("GET /api/topics/customers/records?contains=Köln HTTP/1.1\r\nhost: ottla\r\n\r\n");
  const answer = (await socket.toArray()).join("");
  expect(answer).toMatch(/^HTTP\/1.1 400 /);
  expect(answer).toContain("--data-urlencode");
  await listener.close();
});

test("a listener on loopback rejects foreign Host headers, to prevent DNS rebinding", async () => {
  const listener = await HttpListener.open({ host: "127.0.0.1", port: 0 }, observed, undefined);
  const { port } = listener.address;
  const own = [
    "localhost",
    `localhost:${port}`,
    "127.0.0.1",
    "[::1]:9094",
    "10.0.0.7",
    "node-1.example:9094",
    "NODE-1.example.",
    "ottla-1",
  ];
  for (const host of [...own, "host.docker.internal:9094"])
    expect([host, await ask(port, "GET /metrics HTTP/1.1", host)]).toEqual([host, 200]);
  for (const host of ["attacker.example", `localhost.attacker.example:${port}`, "127.0.0.1.attacker.example", "node-1.example.com", "a b"])
    expect([host, await ask(port, "GET /metrics HTTP/1.1", host)]).toEqual([host, 421]);
  await listener.close();
});

test("a listener that is open to the network takes requests for every name, but not for the API and the console", async () => {
  const listener = await HttpListener.open({ host: "0.0.0.0", port: 0 }, observed, undefined);
  const { port } = listener.address;
  expect(await ask(port, "GET /metrics HTTP/1.1", "metrics.example")).toBe(200);
  for (const path of ["/", "/console.js", "/api", "/api/topics/orders/records"]) {
    expect([path, await ask(port, `GET ${path} HTTP/1.1`, "attacker.example")]).toEqual([path, 421]);
    // The API itself is off here.
    expect([path, await ask(port, `GET ${path} HTTP/1.1`, "node-1.example")]).toEqual([path, 403]);
  }
  await listener.close();
});

test("a program on this machine that reaches a listener for IPv4 and IPv6 over IPv4 has its IPv4 address", async () => {
  const hosts: string[] = [];
  const refusal = ({ host }: HttpClient): Promise<null> => {
    hosts.push(host);
    return Promise.resolve(null);
  };
  const listener = await HttpListener.open({ host: "::", port: 0 }, { ...observed, refusal }, undefined);
  expect(await ask(listener.address.port, "GET /metrics HTTP/1.1")).toBe(200);
  expect(hosts).toEqual(["127.0.0.1"]);
  await listener.close();
});

test("while replicas catch up, /readyz fails and /readyz?exclude=replicas succeeds", async () => {
  const health = () => ({ live: true, serving: true, ready: false, reasons: ["1 replica is behind"] });
  const listener = await HttpListener.open({ host: "127.0.0.1", port: 0 }, { ...observed, health }, undefined);
  const get = async (path: string): Promise<unknown> => {
    const answer = await fetch(`http://127.0.0.1:${listener.address.port}${path}`);
    return [answer.status, await answer.text()];
  };
  expect(await get("/readyz")).toEqual([503, "1 replica is behind\n"]);
  expect(await get("/readyz?exclude=replicas")).toEqual([200, "ok\n1 replica is behind\n"]);
  await listener.close();
});

test("an unexpected error fails only the request that caused it", async () => {
  const failures: unknown[] = [];
  const odd = new TypeError("an odd certificate");
  const refusal = (): Promise<null> => Promise.reject(odd);
  const listener = await HttpListener.open(
    { host: "127.0.0.1", port: 0 },
    { ...observed, refusal, onError: (error) => failures.push(error) },
    undefined,
  );
  expect(await ask(listener.address.port, "GET /metrics HTTP/1.1")).toBe(500);
  expect(await ask(listener.address.port, "GET /readyz HTTP/1.1")).toBe(200);
  expect(failures).toEqual([odd]);
  await listener.close();
});

test("idle connections are kept longer than a proxy keeps them, but never lock out a probe", { tags: "slow" }, async () => {
  const listener = await HttpListener.open({ host: "127.0.0.1", port: 0 }, observed, undefined);
  const sockets = [];
  for (let count = 0; count < 450; count++) {
    const socket = connect(listener.address.port, "127.0.0.1").setEncoding("utf8");
    sockets.push(socket);
    socket.write("GET /healthz HTTP/1.1\r\nhost: ottla\r\n\r\n");
    const [response] = (await Promise.race([once(socket, "data"), once(socket, "close")])) as [unknown];
    expect(Number(/keep-alive: timeout=(\d+)/i.exec(String(response))?.[1])).toBeGreaterThan(120);
  }
  expect([sockets[0]?.readableEnded, sockets.at(-100)?.readableEnded]).toEqual([true, false]);
  await listener.close();
});
