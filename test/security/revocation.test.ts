import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import tls from "node:tls";
import { type Address, type Logger, memoryHost, nodeHost, readRevocationLists, type Session, writeWhole } from "@ottla/host";
import { loadNodeConfig } from "@ottla/settings";
import { expect, onTestFinished, test } from "vitest";
import { type Issued, TestAuthority } from "../../packages/runtime/src/node/network/tls/certificates.test.kit.ts";
import { HttpListener } from "../../packages/node/src/http/http-listener.ts";
import { Certificates } from "../../packages/node/src/tls/certificates.ts";
import { ListenerSecurity } from "../../packages/node/src/tls/listener-security.ts";

const SERVICE = "test.v1.Test/Stream";
const DAY_MS = 86_400_000;
const authority = await TestAuthority.create();
const { network } = nodeHost();

/** The certificates of a node whose files stand on a disk in memory: time passes there when a test says so. */
async function open(list: string) {
  const host = memoryHost({ seed: 1 });
  const { clock, disk } = host;
  clock.timeline.wallOffsetMs = Date.now();
  const log: string[] = [];
  const keep = (_: object, text: string): void => void log.push(text);
  const logger: Logger = { debug() {}, info: keep, warn: keep, error: keep, child: () => logger };
  const write = (path: string, text: string): Promise<void> => clock.run(writeWhole(disk, path, new TextEncoder().encode(text)));
  const own = await authority.issue({ subject: "CN=node-1", names: ["127.0.0.1", "urn:ottla:node:1"], days: 90 });
  await write("/node.pem", `${own.cert}\n${own.key}`);
  await write("/ca.pem", authority.cert);
  await write("/crl.pem", list);
  const { config } = loadNodeConfig({
    flags: {
      listeners: "SSL://127.0.0.1:0",
      "grpc.security.protocol": "SSL",
      "http.security.protocol": "SSL",
      "node.security.protocol": "SSL",
      "ssl.client.auth": "required",
      "ssl.keystore.location": "/node.pem",
      "ssl.truststore.location": "/ca.pem",
      "ssl.crl.location": "/crl.pem",
    },
  });
  const listeners = new Map(["SSL", "grpc", "http", "node"].map((name) => [name, true]));
  const certificates = await clock.run(Certificates.open(config, listeners, host, logger));
  onTestFinished(() => certificates.close());
  const security = new ListenerSecurity(config, certificates, (_kind, _fields, text) => void log.push(text));
  return { clock, log, security, certificates, replaceList: (text: string) => write("/crl.pem", text) };
}

async function connect({ port }: Address, { cert, key }: Issued): Promise<tls.TLSSocket> {
  const socket = tls.connect({ port, host: "127.0.0.1", ca: authority.cert, cert, key });
  onTestFinished(() => void socket.destroy());
  socket.on("error", () => {}).resume();
  await once(socket, "secureConnect");
  return socket;
}

function withTls<T>(tls: T | undefined): { tls?: T } {
  return tls === undefined ? {} : { tls };
}

function dial(address: Address, keys: Issued): Promise<Session> {
  const trusted = { ...keys, ca: authority.cert };
  return network.dial(address, SERVICE, {
    attributes: {},
    maxFrameBytes: 1024,
    signal: AbortSignal.timeout(60_000),
    tls: { keys: () => trusted },
  });
}

test("connections are closed, on every listener, once their certificates are revoked, and no new ones are taken", async () => {
  const { security, clock, log, replaceList } = await open(await authority.revoke([]));
  const framed = await network.listenFramed({ host: "127.0.0.1", port: 0 }, () => {}, {
    maxFrameBytes: 1024,
    maxConnections: 10,
    largeFrameBudget: { limit: 1, tryTake: () => 0, take: () => Promise.resolve(0), give() {} },
    describeMalformed: () => "",
    onConnectionLimit() {},
    ...withTls(security.forKafkaListener("SSL")),
  });
  const observed = {
    hostNames: [],
    origins: [],
    api: { refusal: () => Promise.resolve(null), handle: () => Promise.resolve() },
    refusal: async () => null,
    health: () => ({ live: true, serving: true, ready: true, reasons: [] }),
    samples: () => [],
    onError() {},
  };
  const http = await HttpListener.open({ host: "127.0.0.1", port: 0 }, observed, security.forOttlaListener("http"));
  const grpc = await network.listen({ host: "127.0.0.1", port: 0 }, [{ name: SERVICE, accept: () => ({}) }], {
    maxFrameBytes: 1024,
    maxSessions: 10,
    ...withTls(security.forOttlaListener("grpc")),
  });
  onTestFinished(async () => void (await Promise.all([framed.close(0), http.close(), grpc.close(0)])));
  const plain = [framed.address, http.address];

  const [alice, bob] = [await authority.issue({ subject: "CN=alice" }), await authority.issue({ subject: "CN=bob" })];
  const [ofAlice, ofBob] = [
    await Promise.all(plain.map((at) => connect(at, alice))),
    await Promise.all(plain.map((at) => connect(at, bob))),
  ];
  const sessions = [await dial(grpc.address, alice), await dial(grpc.address, bob)];
  const closed = Promise.all([...ofAlice.map((socket) => once(socket, "close")), sessions[0]?.closed]);
  await replaceList(await authority.revoke([alice]));
  await clock.advance(60_000);
  await closed;
  expect(log).toEqual(["Loaded changed certificate revocation lists; connections closed as a result: 3"]);
  expect(ofBob.map((socket) => socket.destroyed)).toEqual([false, false]);
  await sessions[1]?.send([new Uint8Array(1)]);

  await expect(dial(grpc.address, alice)).rejects.toThrow("it refuses the certificate of this side");
  expect(log.at(-1)).toMatch(/^The connection of \S+ to the listener grpc is refused: its certificate has been revoked/);
  await dial(grpc.address, bob);
});

test("a node disconnects from a peer whose certificate is revoked, and does not reconnect", async () => {
  const { security, clock, replaceList } = await open(await authority.revoke([]));
  const other = await authority.issue({ subject: "CN=node-2", names: ["127.0.0.1", "urn:ottla:node:2"] });
  const keys = { ...other, ca: authority.cert };
  const listener = await network.listen({ host: "127.0.0.1", port: 0 }, [{ name: SERVICE, accept: () => ({}) }], {
    maxFrameBytes: 1024,
    maxSessions: 10,
    tls: { keys: () => keys, clientCertificate: "required", plainToo: false, onFailed() {} },
  });
  onTestFinished(() => listener.close(0));
  const reach = (): Promise<Session> =>
    network.dial(listener.address, SERVICE, {
      attributes: {},
      maxFrameBytes: 1024,
      signal: AbortSignal.timeout(60_000),
      ...withTls(security.nodeTls?.dial),
    });
  const session = await reach();
  await replaceList(await authority.revoke([other]));
  await clock.advance(60_000);
  expect((await session.closed).kind).toBe("reset");
  await expect(reach()).rejects.toThrow("its certificate has been revoked (ssl.crl.location)");
});

test("a list that ends soon is warned of, and one that lacks an authority is not taken over", async () => {
  const { log, clock, replaceList, certificates } = await open(await authority.revoke([], 10));
  const later = async (days: number): Promise<void> => {
    clock.timeline.wallOffsetMs += days * DAY_MS;
    await clock.advance(60_000);
  };
  await later(7);
  expect(log).toEqual([]);
  await later(1);
  expect(log).toEqual([
    expect.stringMatching(
      /^The certificate revocation list \(CRL\) of CN=Test authority expires on \d{4}-\d\d-\d\d; put a new list into the file that ssl.crl.location names \(no restart is needed\)$/,
    ),
  ]);
  await later(3);
  expect(log.at(-1)).toContain("so every certificate of this authority is refused");
  const foreign = await TestAuthority.create("CN=Other");
  const before = certificates.of("grpc")?.keys;
  await replaceList("-----BEGIN X509 CRL-----\nAAAA\n-----END X509 CRL-----\n");
  await later(0);
  expect(log.at(-1)).toMatch(/^ssl.crl.location=\/crl.pem contains a damaged revocation list/);
  await replaceList(await foreign.revoke([]));
  await later(0);
  expect(log.at(-1)).toBe(
    "ssl.crl.location=/crl.pem has no revocation list from CN=Test authority, whose certificates would all be refused; add it, even if it is empty; the previous certificate stays in use",
  );
  expect(certificates.of("grpc")?.keys).toBe(before);
  await replaceList(`${await foreign.revoke([])}\n${await authority.revoke([], 100)}`);
  await later(0);
  expect(certificates.of("grpc")?.keys.crls).toHaveLength(2);
  expect(certificates.samples().map(({ name, values }) => [name, values.length])).toEqual([
    ["ottla_certificate_start_timestamp_seconds", 4],
    ["ottla_certificate_end_timestamp_seconds", 4],
    ["ottla_revocation_list_end_timestamp_seconds", 4],
  ]);
});

test("the lists of authorities below the trusted ones count, too", async () => {
  const below = await TestAuthority.create("CN=Below");
  const alice = await below.issue();
  const [, list] = readRevocationLists({ ca: authority.cert, crls: [await authority.revoke([]), await below.revoke([alice])] });
  expect([alice, await below.issue()].map(({ cert }) => list?.has(new X509Certificate(cert).raw))).toEqual([true, false]);
});

test("lists without trusted authorities are refused, because they would have no effect", async () => {
  const crls = [await authority.revoke([])];
  expect(() => readRevocationLists({ crls })).toThrow(
    "has revocation lists, but no trusted authority is configured (ssl.truststore.location)",
  );
});
