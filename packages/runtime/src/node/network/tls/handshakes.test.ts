import { once } from "node:events";
import { createServer } from "node:http";
import net from "node:net";
import tls from "node:tls";
import { afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import type { ListenTls, PeerCertificate, TlsKeys } from "../../../network.ts";
import { type Issued, TestAuthority } from "./certificates.test.kit.ts";
import { clientOfPkcs12Authority as foreigner, pkcs12Authority, serverPkcs12 } from "./pkcs12.test.kit.ts";
import { HANDSHAKE_LIMITS, Handshakes } from "./handshakes.ts";
import { secureServer } from "./secure-server.ts";

let authority: TestAuthority;
let keys: TlsKeys;
const open: { close(): void }[] = [];

beforeAll(async () => {
  authority = await TestAuthority.create();
  keys = { ...(await authority.issue()), ca: authority.cert };
});

afterEach(() => {
  for (const each of open.splice(0)) each.close();
});

/** A server that greets each admitted client with "hello". */
async function listen(options: Partial<ListenTls> = {}, limits = HANDSHAKE_LIMITS) {
  const failures: string[] = [];
  const certificates: (PeerCertificate | null)[] = [];
  const waiting: (() => void)[] = [];
  const wake = (): void => waiting.splice(0).forEach((go) => go());
  const handshakes = new Handshakes(
    {
      keys: () => keys,
      clientCertificate: "none",
      plainToo: false,
      onFailed(_, why) {
        failures.push(why);
        wake();
      },
      ...options,
    },
    null,
    (socket, certificate) => {
      certificates.push(certificate);
      socket.on("error", () => {});
      socket.write("hello");
    },
    limits,
  );
  const server = net.createServer((socket) => handshakes.begin(socket));
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  open.push(server, handshakes);
  const { port } = server.address() as net.AddressInfo;
  return {
    port,
    server,
    certificates,
    async failure(): Promise<string | undefined> {
      if (failures.length === 0) await new Promise<void>((resolve) => waiting.push(resolve));
      return failures.shift();
    },
  };
}

async function greeting(port: number, options: tls.ConnectionOptions = {}): Promise<string> {
  const socket = tls.connect({ port, host: "127.0.0.1", ca: authority.cert, ...options });
  open.push({ close: () => socket.destroy() });
  const [data] = (await once(socket, "data")) as [Buffer];
  return data.toString();
}

/** The greeting, or "closed" if the server closed the connection before it. */
function outcome(port: number, options: tls.ConnectionOptions): Promise<string> {
  const socket = tls.connect({ port, host: "127.0.0.1", ca: authority.cert, ...options });
  return new Promise((resolve) => {
    socket.on("error", () => {});
    socket.once("data", (data) => resolve(String(data)));
    socket.once("close", () => resolve("closed"));
  });
}

async function plain(port: number): Promise<net.Socket> {
  const socket = net.connect(port, "127.0.0.1");
  socket.on("error", () => {});
  open.push({ close: () => socket.destroy() });
  await once(socket, "connect");
  return socket;
}

test.each(["TLSv1.2", "TLSv1.3"] as const)("a client is admitted with %s", async (version) => {
  const server = await listen();
  expect(await greeting(server.port, { minVersion: version, maxVersion: version })).toBe("hello");
});

test("a client's certificate tells who it is", async () => {
  const server = await listen({ clientCertificate: "requested" });
  const mine = await authority.issue({ subject: "C=DE, O=Example, CN=alice", names: ["alice.example", "urn:ottla:node:7"] });
  await greeting(server.port, mine);
  await greeting(server.port);
  expect(server.certificates).toEqual([
    {
      subject: "CN=alice,O=Example,C=DE",
      javaName: "CN=alice,O=Example,C=DE",
      alternativeNames: ["DNS:alice.example", "URI:urn:ottla:node:7"],
    },
    null,
  ]);
});

describe("a client is refused, and the log says why,", () => {
  async function refusal(client: Issued | Record<string, never>): Promise<string | undefined> {
    const server = await listen({ clientCertificate: "required" });
    expect(await outcome(server.port, client)).toBe("closed");
    expect(server.certificates).toEqual([]);
    return server.failure();
  }

  test("when it shows no certificate", async () => expect(await refusal({})).toContain("presents no certificate"));

  test("when its certificate has expired", async () =>
    expect(await refusal(await authority.issue({ days: -1 }))).toContain("has expired; renew it"));

  test("when its certificate is revoked, whichever list of several it stands on", async () => {
    const [alice, other] = [await authority.issue(), await TestAuthority.create("CN=Other")];
    const crls = [await other.revoke([]), await authority.revoke([alice])];
    const keysWithLists = { ...keys, crls };
    const server = await listen({ keys: () => keysWithLists, clientCertificate: "required" });
    expect(await outcome(server.port, alice)).toBe("closed");
    expect(await server.failure()).toBe("its certificate has been revoked (ssl.crl.location)");
    expect(await outcome(server.port, await authority.issue())).toBe("hello");
    expect(await outcome(server.port, {})).toBe("closed");
  });

  test("when the list of revoked certificates of its authority is missing or has ended", async () => {
    const other = await TestAuthority.create("CN=Other");
    const refusalWith = async (list: string): Promise<string | undefined> => {
      const keysWithList = { ...keys, crls: [list] };
      const server = await listen({ keys: () => keysWithList, clientCertificate: "required" });
      expect(await outcome(server.port, await authority.issue())).toBe("closed");
      return server.failure();
    };
    expect(await refusalWith(await other.revoke([]))).toContain("has no revocation list from an authority that signed its certificate");
    expect(await refusalWith(await authority.revoke([], -1))).toContain("has an expired revocation list for its certificate's authority");
  });

  test("when another authority has signed its certificate", async () => {
    // One of the same name has another key.
    const namesake = await TestAuthority.create();
    expect(await refusal(await namesake.issue())).toContain("authority that is not trusted here (ssl.truststore.location)");
    const foreign = await TestAuthority.create("CN=Foreign");
    expect(await refusal(await foreign.issue())).toContain(
      "authority that is not trusted here (ssl.truststore.location), or it does not send the certificate of an intermediate authority",
    );
  });

  test("when its certificate is signed by itself", async () => {
    const foreign = await TestAuthority.create();
    expect(await refusal(foreign.itself)).toContain("is self-signed");
  });

  test("when only the authority that a PKCS#12 keystore brings along has signed its certificate", async () => {
    const pkcs12: TlsKeys = { pfx: serverPkcs12, passphrase: "hunter2", ca: authority.cert };
    const server = await listen({ keys: () => pkcs12, clientCertificate: "required" });
    const ca = pkcs12Authority;
    expect(await outcome(server.port, { ca, cert: foreigner, key: foreigner })).toBe("closed");
    expect(await server.failure()).toContain("authority that is not trusted here");
    expect(await outcome(server.port, { ca, ...(await authority.issue()) })).toBe("hello");
  });

  test("when it speaks no TLS", async () => {
    const server = await listen();
    const socket = await plain(server.port);
    socket.write(Buffer.from([0, 0, 0, 20, 0, 18, 0, 3]));
    await once(socket, "close");
    expect(await server.failure()).toBe("it does not speak TLS, which this listener requires");
  });

  test("when it speaks only a version that is not allowed", async () => {
    const server = await listen({ keys: () => ({ ...keys, minVersion: "TLSv1.3" }) });
    expect(await outcome(server.port, { maxVersion: "TLSv1.2" })).toBe("closed");
    expect(await server.failure()).toContain("none of the TLS versions that are allowed here (ssl.enabled.protocols)");
  });

  test("when it does not finish the handshake in time, whether it says nothing or stops half-way", async () => {
    const server = await listen({}, { timeoutMs: 50, maxInProgress: 10 });
    const [silent, halfWay] = [await plain(server.port), await plain(server.port)];
    halfWay.write(Buffer.from([0x16, 3, 1, 2, 0, 1]));
    await Promise.all([once(silent, "close"), once(halfWay, "close")]);
    expect([await server.failure(), await server.failure()]).toEqual(Array(2).fill("it did not finish the TLS handshake within 50 ms"));
  });
});

test("HTTP without TLS is told to use https", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  const tlsOptions: ListenTls = { keys: () => keys, clientCertificate: "none", plainToo: false, onFailed() {} };
  open.push(server, secureServer(server, tlsOptions, "http/1.1"));
  await once(server, "listening");
  const answer = await fetch(`http://127.0.0.1:${(server.address() as net.AddressInfo).port}/`);
  expect([answer.status, await answer.text()]).toEqual([400, expect.stringContaining("https://")]);
});

test("an unexpected error about a client's certificate ends its connection alone", async () => {
  const server = await listen({
    clientCertificate: "requested",
    onCertified() {
      throw new RangeError("an odd certificate");
    },
  });
  expect(await outcome(server.port, await authority.issue())).toBe("closed");
  expect(await server.failure()).toContain("it cannot be served, because of an unexpected error: an odd certificate");
  expect(await greeting(server.port)).toBe("hello");
});

test("when too many handshakes are pending, the oldest is closed, so that stalled clients keep nobody out", async () => {
  const server = await listen({}, { timeoutMs: 60_000, maxInProgress: 5 });
  const oldest = await plain(server.port);
  const closed = once(oldest.resume(), "close");
  for (let others = 0; others < 4; others++) await plain(server.port);
  expect(await greeting(server.port)).toBe("hello");
  expect(await server.failure()).toContain("had the oldest unfinished TLS handshake when the limit of 5 concurrent handshakes was reached");
  await closed;
});

test(
  "clients that begin their handshakes at once leave the event loop free in between, and their wait does not count as their time",
  { tags: "slow" },
  async () => {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    let [inThisTurn, mostInOneTurn] = [0, 0];
    // The listener asks for its keys when it begins a handshake, which takes 100 ms here.
    const slowKeys = (): TlsKeys => {
      mostInOneTurn = Math.max(mostInOneTurn, ++inThisTurn);
      setImmediate(() => (inThisTurn = 0));
      vi.advanceTimersByTime(100);
      return keys;
    };
    const { port, server } = await listen({ keys: slowKeys }, { timeoutMs: 2000, maxInProgress: 100 });
    const sockets: net.Socket[] = [];
    while (sockets.length < 30) sockets.push((await Promise.all([plain(port), once(server, "connection")]))[0]);
    const outcomes = await Promise.all(sockets.map((socket) => outcome(port, { socket })));
    expect({ outcomes: new Set(outcomes), mostInOneTurn }).toEqual({ outcomes: new Set(["hello"]), mostInOneTurn: 1 });
  },
);

test("a listener that takes plain connections too tells them by their first byte", async () => {
  const server = await listen({ plainToo: true });
  const socket = await plain(server.port);
  socket.write("\0");
  expect(String(await once(socket, "data"))).toBe("hello");
  expect(await greeting(server.port)).toBe("hello");
});

test("renewed keys count from the next connection on, and open connections stay", async () => {
  let current = keys;
  const server = await listen({ keys: () => current });
  const serial = async (): Promise<[tls.TLSSocket, string]> => {
    const socket = tls.connect({ port: server.port, host: "127.0.0.1", ca: authority.cert });
    open.push({ close: () => socket.destroy() });
    await once(socket, "data");
    return [socket, socket.getPeerCertificate().serialNumber];
  };
  const [first, before] = await serial();
  current = { ...keys, ...(await authority.issue()) };
  const [, after] = await serial();
  expect(after).not.toBe(before);
  expect(first.destroyed).toBe(false);
});

test("a probe that connects to an HTTP listener and leaves without a word is no failure", async () => {
  const failures: string[] = [];
  const server = createServer();
  const onFailed = (_: string, why: string): void => void failures.push(why);
  open.push(server, secureServer(server, { keys: () => keys, clientCertificate: "none", plainToo: true, onFailed }, "http/1.1"));
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const probe = net.connect((server.address() as net.AddressInfo).port, "127.0.0.1");
  probe.resume();
  probe.end();
  await once(probe, "close");
  expect(failures).toEqual([]);
});
