import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import type { Session } from "../../network.ts";
import { MessageJoiner } from "./grpc-framing.ts";
import { GrpcNetwork } from "./grpc-network.ts";
import { releaseBuffer, takeBuffer } from "./reused-buffers.ts";

const MIB = 1 << 20;

function framed(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

test("messages are joined wherever the stream is cut", async () => {
  const cuts = fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1 });
  await fc.assert(
    fc.property(fc.array(fc.uint8Array({ maxLength: 20 })), cuts, (messages, sizes) => {
      const stream = Buffer.concat(messages.map(framed));
      const joiner = new MessageJoiner(20);
      const joined = [];
      for (let at = 0, i = 0; at < stream.length; i++) joined.push(...joiner.write(stream.subarray(at, (at += sizes[i % sizes.length]!))));
      expect(joined).toEqual(messages.map(framed));
    }),
  );
});

test("a message above the limit is rejected by its prefix", () => {
  expect(() => new MessageJoiner(20).write(framed(new Uint8Array(21)).subarray(0, 5))).toThrow("larger than max (21 vs 20)");
});

async function connect(reusesBuffers: boolean): Promise<{ dialled: Session; accepted: Session }> {
  const network = new GrpcNetwork();
  const sessions: Session[] = [];
  const service = { name: "test.Service/Stream", accept: (session: Session) => (sessions.push(session), {}) };
  const listener = await network.listen({ host: "127.0.0.1", port: 0 }, [service], { maxFrameBytes: 2 * MIB, maxSessions: 1 });
  onTestFinished(() => network.close().then(() => listener.close(0)));
  const options = { attributes: {}, maxFrameBytes: 2 * MIB, signal: new AbortController().signal, reusesBuffers };
  return { dialled: await network.dial(listener.address, service.name, options), accepted: sessions[0]! };
}

test.each(["dialled", "accepted"] as const)("the %s side receives intact messages in a few buffers", async (side) => {
  const sessions = await connect(true);
  const sender = sessions[side === "dialled" ? "accepted" : "dialled"];
  const sizes = [MIB, MIB, 10, MIB, 65_531, 65_532, MIB, (1152 << 10) - 5, (1152 << 10) - 4, ...Array(30).fill(MIB)];
  const sending = (async () => {
    for (const [at, size] of sizes.entries()) await sender.send([Buffer.alloc(size, at)]);
  })();
  const buffers = new Set();
  let at = 0;
  for await (const message of sessions[side].frames) {
    expect(Buffer.alloc(sizes[at], at).equals(message)).toBe(true);
    buffers.add(message.buffer);
    releaseBuffer(message);
    if (++at === sizes.length) break;
  }
  await sending;
  expect(buffers.size).toBeLessThan(sizes.length / 2);
});

test("a server writes a large message from a reused buffer, and keeps that until the peer has read it", async () => {
  const { dialled, accepted } = await connect(false);
  const marked = takeBuffer(MIB);
  releaseBuffer(marked);
  const count = 12;
  // More than the windows hold, so that most of them wait in the stream.
  const sends = Array.from({ length: count }, (_, at) => accepted.send([Buffer.alloc(MIB, at + 1)]));
  expect(marked[100]).toBe(1);
  let at = 0;
  for await (const message of dialled.frames) {
    expect(Buffer.alloc(MIB, ++at).equals(message)).toBe(true);
    if (at === count) break;
  }
  await Promise.all(sends);
});
