// The real network over a slow link. Each message here takes longer than a silent peer is given.
import { once } from "node:events";
import http2 from "node:http2";
import { GrpcNetwork, nodeClock, type Session, stallDeadline } from "@ottla/host";
import { test } from "vitest";
import { type LinkName, SlowLink } from "@ottla/testbed";

const HOST = "127.0.0.1";
const SERVICE = "test.v1.Test/Stream";
/** Takes seven seconds on the edge link. */
const MESSAGE_BYTES = 700_000;

async function listenBehind(linkName: LinkName) {
  const [listening, dialling] = [new GrpcNetwork(), new GrpcNetwork()];
  const link = new SlowLink(linkName);
  let onAccepted: (session: Session) => void = () => {};
  const accepted = new Promise<Session>((resolve) => (onAccepted = resolve));
  const service = { name: SERVICE, accept: (session: Session) => (onAccepted(session), {}) };
  const listener = await listening.listen({ host: HOST, port: 0 }, [service], { maxFrameBytes: 64 << 20, maxSessions: 10 });
  const port = await link.relay({ to: listener.address.port });
  const dial = (onProgress?: () => void) =>
    dialling.dial({ host: HOST, port }, SERVICE, {
      attributes: {},
      maxFrameBytes: 64 << 20,
      signal: AbortSignal.timeout(60_000),
      onProgress,
    });
  /** Opens a stream as a gRPC client of another language does, which knows no receipts. */
  const dialAsForeignClient = (extraHeaders = {}) => {
    const connection = http2.connect(`http://${HOST}:${port}`, { settings: { initialWindowSize: 8 << 20 } });
    connection.on("error", () => {}).once("connect", () => connection.setLocalWindowSize(8 << 20));
    const headers = { ":method": "POST", ":path": `/${SERVICE}`, "content-type": "application/grpc", te: "trailers" };
    return { connection, stream: connection.request({ ...headers, ...extraHeaders }).on("error", () => {}) };
  };
  return {
    accepted,
    dialling,
    dial,
    dialAsForeignClient,
    async [Symbol.asyncDispose]() {
      dialling.destroy();
      await link[Symbol.asyncDispose]();
      await listener.close(0);
    },
  };
}

async function sizesOfFrames({ frames }: Session, count = Infinity): Promise<number[]> {
  const sizes: number[] = [];
  for await (const { length } of frames) if (sizes.push(length) === count) break;
  return sizes;
}

function grpcMessage(bytes: number): Buffer {
  const message = Buffer.alloc(5 + bytes);
  message.writeUInt32BE(bytes, 1);
  return message;
}

test.concurrent.for(["up", "down"])(
  "a large message goes %s the edge link, and its sender sees progress but no message",
  async (way, { expect }) => {
    await using server = await listenBehind("edge");
    const ends = [await server.dial(), await server.accepted] as const;
    const [sender, receiver] = way === "up" ? ends : [ends[1], ends[0]];
    const limit = stallDeadline(nodeClock, 4000, "The transfer");
    limit.watch(sender.traffic);
    await sender.send([new Uint8Array(MESSAGE_BYTES)]);
    expect(await sizesOfFrames(receiver, 1)).toEqual([MESSAGE_BYTES]);
    limit.cancel();
    expect(limit.signal.reason).toBeUndefined();
    receiver.close();
    expect(await sizesOfFrames(sender)).toEqual([]);
    expect((await sender.closed).kind).toBe("finished");
  },
);

test.concurrent("closing the network delivers a message that is still crossing the edge link", async ({ expect }) => {
  await using server = await listenBehind("edge");
  await (await server.dial()).send([new Uint8Array(2 * MESSAGE_BYTES)]);
  await server.dialling.close();
  expect(await sizesOfFrames(await server.accepted)).toEqual([2 * MESSAGE_BYTES]);
});

test.concurrent("a client without receipts keeps its connection while a large response reaches it", async ({ expect }) => {
  await using server = await listenBehind("edge");
  const { connection, stream } = server.dialAsForeignClient();
  const session = await server.accepted;
  await session.send([new Uint8Array(MESSAGE_BYTES)]);
  let receivedBytes = 0;
  stream.on("data", ({ length }: Buffer) => {
    if ((receivedBytes += length) === 5 + MESSAGE_BYTES) stream.write(grpcMessage(3));
  });
  expect(await sizesOfFrames(session, 1)).toEqual([3]);
  connection.destroy();
});

test.concurrent("closing the network does not deliver the messages of a session that was closed with an error", async ({ expect }) => {
  await using server = await listenBehind("edge");
  const session = await server.dial();
  void session.send([new Uint8Array(4 * MESSAGE_BYTES)]).catch(() => {});
  session.close({ code: "CANCELLED", message: "the caller has stopped waiting" });
  await server.dialling.close();
  expect(await sizesOfFrames(await server.accepted).catch(() => [])).toEqual([]);
});

// Its pings would wait behind a larger window, and it would take the server for dead.
test.concurrent("a client without receipts gets none, and keeps the first window on the region link", async ({ expect }) => {
  await using server = await listenBehind("region");
  const { connection, stream } = server.dialAsForeignClient();
  let receivedBytes = 0;
  stream.on("data", ({ length }: Buffer) => (receivedBytes += length));
  const reading = sizesOfFrames(await server.accepted, 30);
  for (let sent = 0; sent < 30; sent++) if (!stream.write(grpcMessage(1 << 20))) await once(stream, "drain");
  await reading;
  expect([connection.remoteSettings.initialWindowSize, receivedBytes]).toEqual([1 << 20, 0]);
  connection.destroy();
});

test.concurrent("an upload with receipts gets a larger window on the region link", async ({ expect }) => {
  await using server = await listenBehind("region");
  const { connection, stream } = server.dialAsForeignClient({ "ottla-receipts": "1", "ottla-farewell": "ab".repeat(16) });
  stream.resume();
  const session = await server.accepted;
  const reading = sizesOfFrames(session);
  for (let sent = 0; sent < 200 && (connection.remoteSettings.initialWindowSize ?? 0) <= 1 << 20; sent++)
    if (!stream.write(grpcMessage(1 << 20))) await once(stream, "drain");
  expect(connection.remoteSettings.initialWindowSize).toBeGreaterThan(1 << 20);
  connection.destroy();
  await reading;
});

test.concurrent("a dial reports its steps, and the session knows the round trip of its link", async ({ expect }) => {
  await using server = await listenBehind("vpn");
  let steps = 0;
  const session = await server.dial(() => steps++);
  expect(steps).toBeGreaterThanOrEqual(2);
  // The link cannot be quicker than this, however busy the machine is.
  expect(session.traffic.roundTripMs).toBeGreaterThan(250);
});
