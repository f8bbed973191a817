import { once } from "node:events";
import http2 from "node:http2";
import net from "node:net";
import tls from "node:tls";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import type { DialTls, Listener, ListenTls, Session, TlsKeys } from "../../../network.ts";
import { GrpcNetwork } from "../grpc-network.ts";
import { TestAuthority } from "./certificates.test.kit.ts";

const SERVICE = "test.v1.Test/Stream";
const network = new GrpcNetwork();
const listeners: Listener[] = [];
let authority: TestAuthority;
let keys: TlsKeys;

beforeAll(async () => {
  authority = await TestAuthority.create();
  keys = { ...(await authority.issue({ subject: "CN=server", names: ["127.0.0.1", "urn:ottla:node:1"] })), ca: authority.cert };
});

afterAll(async () => {
  await network.close();
  await Promise.all(listeners.map((listener) => listener.close(0)));
});

async function listen(tls: Partial<ListenTls> | null = {}, host = "127.0.0.1"): Promise<{ listener: Listener; accepted: Session[] }> {
  const accepted: Session[] = [];
  const service = {
    name: SERVICE,
    accept(session: Session) {
      accepted.push(session);
      return {};
    },
  };
  const listener = await network.listen({ host, port: 0 }, [service], {
    maxFrameBytes: 1 << 20,
    maxSessions: 10,
    ...(tls === null ? {} : { tls: { keys: () => keys, clientCertificate: "none" as const, plainToo: false, onFailed() {}, ...tls } }),
  });
  listeners.push(listener);
  return { listener, accepted };
}

function dial({ address }: Listener, tls?: DialTls): Promise<Session> {
  const options = { attributes: {}, maxFrameBytes: 1 << 20, signal: AbortSignal.timeout(20_000) };
  return network.dial(address, SERVICE, tls === undefined ? options : { ...options, tls });
}

test("both sides learn who the other is from its certificate", async () => {
  const { listener, accepted } = await listen({ clientCertificate: "required" });
  const mine = { ...(await authority.issue({ subject: "CN=client" })), ca: authority.cert };
  const session = await dial(listener, { keys: () => mine });
  expect(session.certificate).toMatchObject({ subject: "CN=server", alternativeNames: ["IP Address:127.0.0.1", "URI:urn:ottla:node:1"] });
  expect(accepted[0]?.certificate?.subject).toBe("CN=client");
});

// Other systems have one loopback address of IPv4.
test.runIf(process.platform === "linux")("clients that share address and port, as behind a gateway, are told apart", async () => {
  const { listener, accepted } = await listen({ clientCertificate: "requested" }, "0.0.0.0");
  const mine = await authority.issue({ subject: "CN=client" });
  const { port } = listener.address;
  let localPort = 0;
  for (const [host, own] of [
    ["127.0.0.1", mine],
    ["127.0.0.2", {}],
  ] as const) {
    const socket = net.connect({ host, port, localAddress: "127.0.0.1", localPort });
    await once(socket, "connect");
    localPort = socket.localPort ?? 0;
    const secured = tls.connect({ socket, ca: authority.cert, ...own, ALPNProtocols: ["h2"], checkServerIdentity: () => undefined });
    const client = http2.connect("https://127.0.0.1", { createConnection: () => secured });
    onTestFinished(() => client.destroy());
    await once(
      client.request({ ":method": "POST", ":path": `/${SERVICE}`, "content-type": "application/grpc", te: "trailers" }),
      "response",
    );
  }
  expect(accepted.map((session) => session.certificate?.subject)).toEqual(["CN=client", undefined]);
  expect(new Set(accepted.map(({ peer }) => peer)).size).toBe(1);
});

test("a listener that takes plain connections too serves both kinds", async () => {
  const { listener, accepted } = await listen({ plainToo: true });
  await dial(listener);
  await dial(listener, { keys: () => keys });
  expect(accepted).toHaveLength(2);
});

test("renewed keys make a new connection, and sessions of the old one go on", async () => {
  const { listener, accepted } = await listen({ clientCertificate: "required" });
  let mine: TlsKeys = keys;
  const first = await dial(listener, { keys: () => mine });
  mine = { ...(await authority.issue({ subject: "CN=renewed" })), ca: authority.cert };
  await dial(listener, { keys: () => mine });
  expect(accepted.map((session) => session.certificate?.subject)).toEqual(["CN=server", "CN=renewed"]);
  await first.send([new Uint8Array(1)]);
  const received = await accepted[0]?.frames[Symbol.asyncIterator]().next();
  expect(received?.value).toHaveLength(1);
});

test("a server with a certificate for other names is refused", async () => {
  const { listener } = await listen();
  await expect(dial(listener, { keys: () => keys, serverName: "other.example" })).rejects.toMatchObject({
    reason: { kind: "unreachable", code: "TLS_FAILED", message: expect.stringContaining("its certificate is for other host names") },
  });
});

test("a server whose authority is not trusted is refused", async () => {
  const { listener } = await listen();
  const { cert: ca } = await TestAuthority.create();
  await expect(dial(listener, { keys: () => ({ ca }) })).rejects.toMatchObject({
    reason: { code: "TLS_FAILED", message: expect.stringContaining("authority that is not trusted here") },
  });
});

test("when the server refuses the certificate of this side, the error says so", async () => {
  const { listener, accepted } = await listen({ clientCertificate: "required" });
  await expect(dial(listener, { keys: () => ({ ca: authority.cert }) })).rejects.toMatchObject({
    reason: { code: "TLS_FAILED", message: expect.stringContaining("it refuses the certificate of this side, or requires one") },
  });
  expect(accepted).toEqual([]);
});

test("a server without TLS is recognized, and so is one that needs it", async () => {
  const { listener } = await listen(null);
  await expect(dial(listener, { keys: () => keys })).rejects.toMatchObject({ reason: { code: "NO_TLS" } });
  const secured = await listen();
  await expect(dial(secured.listener)).rejects.toMatchObject({ reason: { kind: "unreachable" } });
});

test("a server that closes every connection is taken for one without TLS", async () => {
  const server = net.createServer((socket) => socket.once("data", () => socket.destroy()));
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as net.AddressInfo;
  const at = { address: { host: "127.0.0.1", port }, close: () => Promise.resolve() };
  await expect(dial(at, { keys: () => keys })).rejects.toMatchObject({ reason: { code: "NO_TLS" } });
  server.close();
});
