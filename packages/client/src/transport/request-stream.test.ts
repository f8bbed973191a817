import { linkProfiles, memoryHost, type Session } from "@ottla/host";
import { expect, test } from "vitest";
import type { RequestOptions } from "./pending-requests.ts";
import { MAX_FRAME_BYTES, RequestStream } from "./request-stream.ts";

const LOOPBACK = { roundTripMs: 0, bytesPerSecond: 1e9 };
/** The server does not respond to a request that asks for a response of this size. */
const IGNORED = 0;

/** A stream to a server that responds to each request with as many bytes as the request names. */
async function streamOver({ roundTripMs, bytesPerSecond }: typeof LOOPBACK) {
  const host = memoryHost({ seed: 1, hostName: "client" });
  const server = memoryHost({ seed: 2, hostName: "server", beside: host });
  const { clock } = host;
  for (const { network } of [host, server]) network.setFault({ delayMs: roundTripMs / 2, bytesPerSecond });
  const serve = async (session: Session): Promise<void> => {
    for await (const frame of session.frames) {
      const responseBytes = Buffer.from(frame).readInt32BE(4);
      if (responseBytes !== IGNORED) session.send([frame.slice(0, 4), new Uint8Array(responseBytes)]).catch(() => {});
    }
  };
  const address = { host: "server", port: 9093 };
  const service = { name: "echo", accept: (session: Session) => (void serve(session), {}) };
  await server.network.listen(address, [service], { maxFrameBytes: MAX_FRAME_BYTES, maxSessions: 10 });
  const { signal } = new AbortController();
  const stream = new RequestStream({
    broker: "the broker",
    clock,
    dial: (onProgress) => host.network.dial(address, "echo", { attributes: {}, maxFrameBytes: MAX_FRAME_BYTES, signal, onProgress }),
    decode: (frame) => ({ correlationId: Buffer.from(frame).readInt32BE(0) }),
    roundTripMs: () => roundTripMs,
    onOpen() {},
    onFrame() {},
    onRequest() {},
    onBroken() {},
  });
  await clock.run(stream.connect());
  /** Resolves with the outcome and how long it took. */
  const request = async (bytes: number, responseBytes: number, options: Partial<RequestOptions> = {}) => {
    const startedMs = clock.monotonicMs();
    const frame = Buffer.alloc(bytes);
    frame.writeInt32BE(responseBytes, 4);
    const encode = (correlationId: number) => (frame.writeInt32BE(correlationId), [frame]);
    const outcome = await stream.request(encode, { what: "Echo", timeoutMs: 1_000, ...options }).then(
      () => "answered",
      () => "timed out",
    );
    return { outcome, seconds: Math.round((clock.monotonicMs() - startedMs) / 1000) };
  };
  const freeze = (): void => server.network.setFault({ stalled: true });
  return { clock, stream, request, freeze };
}

test.each([
  ["response", 8, 1_000_000],
  ["request", 1_000_000, 8],
])("a large %s and the request behind it take as long as the link needs", async (_, bytes, responseBytes) => {
  const { clock, request } = await streamOver(linkProfiles.edge);
  const outcomes = await clock.run(Promise.all([request(bytes, responseBytes), request(8, 8)]));
  expect(outcomes).toEqual([0, 1].map(() => ({ outcome: "answered", seconds: 11 })));
});

test("a timeout that is shorter than the round trip still allows for the response", async () => {
  const { clock, request } = await streamOver({ ...LOOPBACK, roundTripMs: 1_500 });
  expect(await clock.run(request(8, 8))).toMatchObject({ outcome: "answered" });
});

test("the caller's deadline ends a request whose bytes still move, and the stream stays open", async () => {
  const { clock, stream, request } = await streamOver(linkProfiles.edge);
  expect(await clock.run(request(8, 1_000_000, { untilMs: clock.monotonicMs() + 3_000 }))).toEqual({ outcome: "timed out", seconds: 3 });
  expect(stream.isOpen).toBe(true);
});

test("a request to a broker that freezes in the middle of a response fails after the timeout and two round trips", async () => {
  const { clock, stream, request, freeze } = await streamOver(linkProfiles.edge);
  clock.after(5_000, freeze);
  expect(await clock.run(request(8, 1_000_000))).toEqual({ outcome: "timed out", seconds: 7 });
  expect(stream.isOpen).toBe(false);
});

test.each([
  ["small", 8, 5],
  ["large", 100_000, 10],
])("a request that the broker ignores times out although later requests get %s responses", async (_, responseBytes, seconds) => {
  const { clock, stream, request } = await streamOver(LOOPBACK);
  const ignored = request(8, IGNORED, { timeoutMs: 5_000 });
  for (let atMs = 100; atMs < 20_000; atMs += 300) clock.after(atMs, () => void request(8, responseBytes));
  expect(await clock.run(ignored)).toEqual({ outcome: "timed out", seconds });
  expect(stream.isOpen).toBe(true);
});

test("a large request gets its whole timeout after its upload, even if a later request gets its response first", async () => {
  const { clock, request } = await streamOver({ ...linkProfiles.edge, roundTripMs: 0 });
  const [ignored] = await clock.run(Promise.all([request(1_000_000, IGNORED, { timeoutMs: 3_000 }), request(8, 8)]));
  expect(ignored).toEqual({ outcome: "timed out", seconds: 13 });
});

test("transferMs extends the timeout, but not the caller's deadline", async () => {
  const { clock, request } = await streamOver(LOOPBACK);
  expect(await clock.run(request(8, IGNORED, { transferMs: 4_000 }))).toEqual({ outcome: "timed out", seconds: 5 });
  const untilMs = clock.monotonicMs() + 2_000;
  expect(await clock.run(request(8, IGNORED, { transferMs: 4_000, untilMs }))).toEqual({ outcome: "timed out", seconds: 2 });
});
