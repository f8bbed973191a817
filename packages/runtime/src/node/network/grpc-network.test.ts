import { once } from "node:events";
import dns from "node:dns";
import http2 from "node:http2";
import net from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { networkContract } from "../../contract/network-contract.ts";
import { type ListenTls, type Reason, type Session, sessionRejection } from "../../network.ts";
import { GrpcNetwork } from "./grpc-network.ts";

networkContract("gRPC over loopback", () => ({ dialling: new GrpcNetwork(), listening: new GrpcNetwork(), host: "127.0.0.1" }));

const options = { attributes: {}, maxFrameBytes: 1 << 20 };

/** A TCP relay that can stop forwarding without closing its connections, like a machine that is cut off from the network. */
async function relay(port: number): Promise<{ port: number; silence: () => void; close: () => void }> {
  const sockets: net.Socket[] = [];
  let silent = false;
  const server = net.createServer((near) => {
    const far = net.connect(port, "127.0.0.1");
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      sockets.push(from);
      from.on("data", (data) => {
        if (!silent) to.write(data);
      });
      from.on("error", () => {});
      from.on("close", () => {
        if (!silent) to.destroy();
      });
    }
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = server.address();
  if (address === null || typeof address === "string") throw new Error("the relay has no port");
  return {
    port: address.port,
    silence() {
      silent = true;
    },
    close() {
      for (const socket of sockets) socket.destroy();
      server.close();
    },
  };
}

test("a connection that goes silent ends the session on both sides within seconds", { tags: "slow" }, async () => {
  const listening = new GrpcNetwork();
  const dialling = new GrpcNetwork();
  const accepted: Session[] = [];
  const service = {
    name: "test.v1.Test/Stream",
    accept(session: Session) {
      accepted.push(session);
      return {};
    },
  };
  const listener = await listening.listen({ host: "127.0.0.1", port: 0 }, [service], { maxFrameBytes: 1 << 20, maxSessions: 10 });
  const between = await relay(listener.address.port);
  const here = await dialling.dial({ host: "127.0.0.1", port: between.port }, service.name, {
    ...options,
    signal: AbortSignal.timeout(5000),
  });
  between.silence();
  expect((await here.closed).kind).toBe("reset");
  expect(await accepted[0]?.closed).toMatchObject({ kind: "reset", code: "ETIMEDOUT" });
  between.close();
  await dialling.close();
  await listener.close(0);
});

const onlyLoopback = process.platform === "darwin";
test.skipIf(onlyLoopback)(
  `a peer that comes back at another address is found there by its name at once${onlyLoopback ? " (macOS has only 127.0.0.1)" : ""}`,
  async () => {
    const lookup = vi.spyOn(dns.promises, "lookup");
    onTestFinished(() => lookup.mockRestore());
    const [listening, dialling] = [new GrpcNetwork(), new GrpcNetwork()];
    const service = { name: "test.v1.Test/Stream", accept: () => ({}) };
    let port = 0;
    for (const address of ["127.0.0.2", "127.0.0.3"]) {
      lookup.mockResolvedValue([{ address, family: 4 }] as never);
      const listener = await listening.listen({ host: address, port }, [service], { maxFrameBytes: 1 << 20, maxSessions: 10 });
      ({ port } = listener.address);
      const signal = AbortSignal.timeout(5000);
      const session = await dialling.dial({ host: "ottla-0.ottla", port }, service.name, { ...options, signal });
      await listener.close(0);
      await session.closed;
    }
    await dialling.close();
  },
);

test.skipIf(onlyLoopback).each([0, 1])(
  `a name is resolved again after its old address has led to another node, which has %i open sessions${onlyLoopback ? " (macOS has only 127.0.0.1)" : ""}`,
  async (openSessions) => {
    const lookup = vi.spyOn(dns.promises, "lookup");
    onTestFinished(() => lookup.mockRestore());
    const network = new GrpcNetwork();
    const name = "test.v1.Test/Stream";
    let port = 0;
    for (const node of ["2", "3"]) {
      const accept = ({ attributes }: Session) => {
        if (attributes["ottla-node"] !== node) throw sessionRejection("WRONG_NODE", `this is node ${node}`);
        return { "ottla-node": node };
      };
      const listener = await network.listen({ host: `127.0.0.${node}`, port }, [{ name, accept }], {
        maxFrameBytes: 1 << 20,
        maxSessions: 10,
      });
      onTestFinished(() => listener.close(0));
      ({ port } = listener.address);
    }
    onTestFinished(() => network.close());
    const dial = (node: string) =>
      network.dial({ host: "ottla-3.ottla", port }, name, {
        ...options,
        attributes: { "ottla-node": node },
        signal: AbortSignal.timeout(5000),
      });

    lookup.mockResolvedValue([{ address: "127.0.0.2", family: 4 }] as never);
    if (openSessions > 0) await dial("2");
    await expect(dial("3")).rejects.toThrow("this is node 2");
    lookup.mockResolvedValue([{ address: "127.0.0.3", family: 4 }] as never);
    expect((await dial("3")).attributes).toMatchObject({ "ottla-node": "3" });
  },
);

test("a broken connection resets the session without the code that a silent peer causes", async () => {
  const [listening, dialling] = [new GrpcNetwork(), new GrpcNetwork()];
  let resolve: (reason: Reason) => void = () => {};
  const ended = new Promise<Reason>((done) => (resolve = done));
  const accept = (session: Session) => {
    void session.closed.then(resolve);
    return {};
  };
  const service = { name: "test.v1.Test/Stream", accept };
  const listener = await listening.listen({ host: "127.0.0.1", port: 0 }, [service], { maxFrameBytes: 1 << 20, maxSessions: 10 });
  const between = await relay(listener.address.port);
  const peer = { host: "127.0.0.1", port: between.port };
  await dialling.dial(peer, service.name, { ...options, signal: AbortSignal.timeout(5000) });
  between.close();
  const reason = await ended;
  expect(reason.kind).toBe("reset");
  expect(reason.code).toBeUndefined();
  await dialling.close();
  await listener.close(0);
});

test("a peer that does not read loses its connection when the session is closed", { tags: "slow" }, async () => {
  const network = new GrpcNetwork();
  const service = {
    name: "test.v1.Test/Stream",
    accept(session: Session) {
      void session.send([new Uint8Array(8 << 20)]);
      session.close({ code: "REQUEST_TIMED_OUT", message: "it does not read its responses" });
      return {};
    },
  };
  const listener = await network.listen({ host: "127.0.0.1", port: 0 }, [service], { maxFrameBytes: 1 << 20, maxSessions: 10 });
  const client = http2.connect(`http://127.0.0.1:${listener.address.port}`);
  const stream = client.request({ ":method": "POST", ":path": `/${service.name}`, "content-type": "application/grpc", te: "trailers" });
  stream.on("error", () => {});
  stream.pause();
  await once(client, "close");
  await listener.close(0);
  await network.close();
});

test("a listener that closes with grace keeps its connections through the pings between requests", { tags: "slow" }, async () => {
  const network = new GrpcNetwork();
  const accepted: Session[] = [];
  const service = {
    name: "test.v1.Test/Stream",
    accept(session: Session) {
      accepted.push(session);
      return {};
    },
  };
  const listener = await network.listen({ host: "127.0.0.1", port: 0 }, [service], { maxFrameBytes: 1 << 20, maxSessions: 10 });
  const client = http2.connect(`http://127.0.0.1:${listener.address.port}`);
  const stream = client.request({ ":method": "POST", ":path": `/${service.name}`, "content-type": "application/grpc", te: "trailers" });
  await once(stream, "response");
  const closing = listener.close(20_000);
  await Promise.race([once(client, "ping"), once(client, "close")]);
  void accepted[0]?.send([new Uint8Array(7)]);
  accepted[0]?.close();
  let received = 0;
  for await (const chunk of stream as AsyncIterable<Buffer>) received += chunk.length;
  // A message has five bytes before it.
  expect(received).toBe(12);
  await closing;
  await network.close();
});

test("a browser that has the port of gRPC is told so", async () => {
  const network = new GrpcNetwork();
  const foreign: string[] = [];
  const listener = await network.listen({ host: "127.0.0.1", port: 0 }, [], {
    maxFrameBytes: 1 << 20,
    maxSessions: 10,
    onForeignProtocol: (peer) => foreign.push(peer),
  });
  const answer = await fetch(`http://127.0.0.1:${listener.address.port}/`);
  expect([answer.status, await answer.text(), foreign.length]).toEqual([400, expect.stringContaining("9094"), 1]);
  await listener.close(0);
});

test("a foreign client that half-closes is answered until the session is closed", async () => {
  const network = new GrpcNetwork();
  const service = {
    name: "test.v1.Test/Stream",
    accept(session: Session) {
      void (async () => {
        let last = new Uint8Array();
        for await (const frame of session.frames) last = new Uint8Array(frame);
        await session.send([last, last]);
        session.close();
      })();
      return {};
    },
  };
  const listener = await network.listen({ host: "127.0.0.1", port: 0 }, [service], { maxFrameBytes: 1 << 20, maxSessions: 10 });
  const client = http2.connect(`http://127.0.0.1:${listener.address.port}`);
  const stream = client.request({ ":method": "POST", ":path": `/${service.name}`, "content-type": "application/grpc", te: "trailers" });
  const trailers = once(stream, "trailers");
  stream.end(Buffer.from([0, 0, 0, 0, 1, 42]));
  const chunks: Buffer[] = [];
  for await (const chunk of stream as AsyncIterable<Buffer>) chunks.push(chunk);
  expect([...Buffer.concat(chunks)]).toEqual([0, 0, 0, 0, 2, 42, 42]);
  expect((await trailers)[0]).toMatchObject({ "grpc-status": "0" });
  client.close();
  await listener.close(0);
  await network.close();
});

function http2Frame(type: number, flags: number, stream: number, content: readonly number[]): Buffer {
  return Buffer.from([0, 0, content.length, type, flags, 0, 0, 0, stream, ...content]);
}

/** What an HTTP/2 client sends first to make this call. */
function firstBytesOf(path: string): Buffer {
  const text = (value: string): number[] => [value.length, ...Buffer.from(value)];
  const type = [0x0f, 0x10, ...text("application/grpc")];
  const headers = [0x83, 0x86, 0x04, ...text(path), 0x01, ...text("localhost"), ...type, 0x00, ...text("te"), ...text("trailers")];
  return Buffer.concat([Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), http2Frame(4, 0, 0, []), http2Frame(1, 4, 1, headers)]);
}

test("a call that is cancelled in the same packet that opens it does not end the process or other calls", async () => {
  const network = new GrpcNetwork();
  const service = { name: "test.v1.Test/Stream", accept: () => ({}) };
  // A listener that can speak TLS reads the first bytes before grpc-js does, which then gets the whole packet at once.
  const tls: ListenTls = { keys: () => ({}), clientCertificate: "none", plainToo: true, onFailed() {} };
  const listener = await network.listen({ host: "127.0.0.1", port: 0 }, [service], { maxFrameBytes: 1 << 20, maxSessions: 10, tls });
  const takenBack = http2Frame(3, 0, 1, [0, 0, 0, 8]);
  const ping = http2Frame(6, 0, 0, Array(8).fill(0));
  for (const path of ["/test.v1.Test/Stream", "/test.v1.Test/Unknown"]) {
    const socket = net.connect(listener.address.port, "127.0.0.1");
    socket.write(Buffer.concat([firstBytesOf(path), takenBack, ping]));
    await once(socket, "data");
    socket.destroy();
  }
  const session = await network.dial(listener.address, service.name, { ...options, signal: AbortSignal.timeout(60_000) });
  session.close();
  await network.close();
  await listener.close(0);
});

test("one connection carries 128 sessions at a time, and a network that needs more opens others", { tags: "slow" }, async () => {
  const network = new GrpcNetwork();
  const service = { name: "test.v1.Test/Stream", accept: () => ({}) };
  const listener = await network.listen({ host: "127.0.0.1", port: 0 }, [service], { maxFrameBytes: 1 << 20, maxSessions: 1000 });
  const client = http2.connect(`http://127.0.0.1:${listener.address.port}`);
  const headers = { ":method": "POST", ":path": `/${service.name}`, "content-type": "application/grpc", te: "trailers" };
  await once(client, "remoteSettings");
  let answered = 0;
  const streams = Array.from({ length: 129 }, () => client.request(headers).on("response", () => answered++));
  await Promise.all(streams.slice(0, 128).map((stream) => once(stream, "response")));
  // These are sent after the last stream would have been, if it had been.
  const dial = (): Promise<Session> => network.dial(listener.address, service.name, { ...options, signal: AbortSignal.timeout(120_000) });
  const sessions = await Promise.all(Array.from({ length: 300 }, dial));
  expect([answered, sessions.length]).toEqual([128, 300]);
  streams[0]?.close();
  // Node.js 26 still counts the closed stream if the next one arrives in the same read, and rejects that.
  await once(streams[128] as http2.ClientHttp2Stream, "response").catch((error) => expect(error.message).toContain("ENHANCE_YOUR_CALM"));
  client.destroy();
  await network.close();
  await listener.close(0);
});

test("dialling a server that never answers times out with the signal", async () => {
  const mute = net.createServer(() => {});
  mute.listen(0, "127.0.0.1");
  await once(mute, "listening");
  const address = mute.address();
  if (address === null || typeof address === "string") throw new Error("the server has no port");
  const network = new GrpcNetwork();
  const dialling = network.dial({ host: "127.0.0.1", port: address.port }, "a.b.C/D", { ...options, signal: AbortSignal.timeout(100) });
  await expect(dialling).rejects.toMatchObject({
    reason: { kind: "timeout", message: expect.stringContaining(`127.0.0.1:${address.port}`) },
  });
  await network.close();
  mute.close();
});

test("a name that does not resolve is unreachable", async () => {
  const network = new GrpcNetwork();
  const peer = { host: "no-such-host.invalid", port: 1 };
  await expect(network.dial(peer, "a.b.C/D", { ...options, signal: AbortSignal.timeout(20_000) })).rejects.toMatchObject({
    reason: { kind: "unreachable" },
  });
  await expect(network.probe(peer, AbortSignal.timeout(20_000))).rejects.toMatchObject({ reason: { kind: "unreachable" } });
  await network.close();
});

test("an address of another machine cannot be listened on", async () => {
  const network = new GrpcNetwork();
  const listening = network.listen({ host: "192.0.2.1", port: 0 }, [], { maxFrameBytes: 1, maxSessions: 1 });
  await expect(listening).rejects.toThrow("Cannot listen on 192.0.2.1:0: it is not an address of this machine");
});

test("a peer is reached although connecting to it takes longer than any one dial waits", async () => {
  const service = { name: "test.v1.Test/Stream", accept: () => ({ "ottla-node-id": "7" }) };
  const listener = await new GrpcNetwork().listen({ host: "127.0.0.1", port: 0 }, [service], { maxFrameBytes: 1 << 20, maxSessions: 8 });
  const dialling = new GrpcNetwork();
  let attempt = new AbortController();
  const queue: net.Socket[] = [];
  // Each dial that needs a new connection stops waiting while that is in the queue.
  const proxy = net.createServer((socket) => {
    queue.push(socket.on("error", () => {}));
    attempt.abort();
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  onTestFinished(async () => {
    await dialling.close();
    for (const socket of queue) socket.destroy();
    proxy.close();
    await listener.close(0);
  });
  const dial = () => {
    attempt = new AbortController();
    const { port } = proxy.address() as net.AddressInfo;
    return dialling.dial({ host: "127.0.0.1", port }, service.name, { ...options, signal: attempt.signal });
  };
  // The second dial does not wait behind the first connection, whose packets may have been lost.
  await Promise.allSettled([dial()]);
  await Promise.allSettled([dial()]);
  expect(queue).toHaveLength(2);
  queue[0]!.pipe(net.connect(listener.address.port, "127.0.0.1").on("error", () => {})).pipe(queue[0]!);
  await expect.poll(async () => (await dial()).attributes).toMatchObject({ "ottla-node-id": "7" });
});
