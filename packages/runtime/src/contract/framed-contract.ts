import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { FramedConnection, MemoryBudget, Listener, ListenTls, Network } from "../network.ts";
import { LARGE_FRAME_BYTES, NetworkError } from "../network.ts";
import { concatParts } from "../session-pair.ts";
import { settled, text } from "./network-contract.ts";

const MIB = 1 << 20;

/** A client that sends and receives plain bytes. */
export interface ByteClient {
  send(bytes: Uint8Array): Promise<void>;
  readonly bytes: AsyncIterable<Uint8Array>;
  /** Closes the connection. */
  close(): void;
  readonly closed: Promise<unknown>;
}

/** The network under test, with a way to connect a raw client to one of its listeners. */
interface Setup {
  readonly network: Network;
  readonly host: string;
  readonly tls?: ListenTls;
  dial(listener: Listener): Promise<ByteClient>;
}

/** A memory budget that shows tests how many bytes are reserved. */
class TestBudget implements MemoryBudget {
  readonly limit: number;
  held = 0;
  #waiting: { bytes: number; resolve: (bytes: number) => void }[] = [];

  constructor(limit: number) {
    this.limit = limit;
  }

  tryTake(bytes: number): number | null {
    if (this.held + bytes > this.limit) return null;
    this.held += bytes;
    return bytes;
  }

  take(bytes: number, signal: AbortSignal): Promise<number> {
    return new Promise((resolve, reject) => {
      const entry = { bytes, resolve };
      this.#waiting.push(entry);
      signal.addEventListener("abort", () => {
        this.#waiting = this.#waiting.filter((each) => each !== entry);
        reject(signal.reason);
      });
    });
  }

  get waiting(): number {
    return this.#waiting.length;
  }

  give(bytes: number): void {
    this.held -= bytes;
    const next = this.#waiting[0];
    if (next === undefined || this.held + next.bytes > this.limit) return;
    this.#waiting.shift();
    this.held += next.bytes;
    next.resolve(next.bytes);
  }
}

/** The tests that every {@link Network} must pass for length-prefixed messages. */
export function framedContract(name: string, open: () => Setup): void {
  async function listen(options: { maxFrameBytes?: number; maxConnections?: number; budgetBytes?: number } = {}) {
    const setup = open();
    const accepted: FramedConnection[] = [];
    const refusedPeers: string[] = [];
    const budget = new TestBudget(options.budgetBytes ?? 64 * MIB);
    const limits = {
      maxFrameBytes: options.maxFrameBytes ?? 8 * MIB,
      maxConnections: options.maxConnections ?? 100,
      largeFrameBudget: budget,
      describeMalformed: (head: Uint8Array) => `no message: ${[...head.subarray(0, 6)].join(" ")}`,
      onConnectionLimit: (peer: string) => refusedPeers.push(peer),
      ...(setup.tls === undefined ? {} : { tls: setup.tls }),
    };
    const listener = await setup.network.listenFramed({ host: setup.host, port: 0 }, (connection) => accepted.push(connection), limits);
    return {
      setup,
      listener,
      limits,
      budget,
      accepted,
      refusedPeers,
      dial: () => setup.dial(listener),
      /** Connects a client, and returns both ends of the connection. */
      async pair(): Promise<[ByteClient, FramedConnection]> {
        const client = await setup.dial(listener);
        await until(() => accepted.length > 0);
        const connection = accepted.pop();
        if (connection === undefined) throw new Error("nothing was accepted");
        return [client, connection];
      },
      async [Symbol.asyncDispose]() {
        await listener.close(0);
        await setup.network.close();
      },
    };
  }

  describe(`a listener for length-prefixed messages (${name})`, () => {
    test("delivers complete messages, however their bytes are split", async () => {
      await using fixture = await listen();
      await fc.assert(
        fc.property(
          fc.array(fc.integer({ min: 0, max: 3 * LARGE_FRAME_BYTES }), { minLength: 1, maxLength: 6 }),
          fc.array(fc.integer({ min: 1009, max: 100_000 }), { minLength: 1, maxLength: 8 }),
          async (sizes, pieceSizes) => {
            const [client, connection] = await fixture.pair();
            const sent = sizes.map((size, i) => new Uint8Array(size).fill(i + 1));
            void sendInPieces(client, concatParts(sent.map(withLengthPrefix)), pieceSizes);
            const got = await take(connection, sizes.length);
            expect(got.map((frame) => frame.byteLength)).toEqual(sizes);
            got.forEach((frame, i) => expect(frame.every((byte) => byte === i + 1)).toBe(true));
            // The network reserves budget only for large messages, and whoever reads one has to give its budget back.
            for (const { byteLength } of got) if (byteLength > LARGE_FRAME_BYTES) fixture.budget.give(byteLength);
            client.close();
          },
        ),
        { numRuns: 15 },
      );
      expect(fixture.budget.held).toBe(0);
    });

    test("delivers messages that arrive one byte at a time", async () => {
      await using fixture = await listen();
      const [client, connection] = await fixture.pair();
      void sendInPieces(client, concatParts([withLengthPrefix(text("abc")), withLengthPrefix(text("")), withLengthPrefix(text("d"))]), [1]);
      expect((await take(connection, 3)).map(asText)).toEqual(["abc", "", "d"]);
    });

    test("does not reuse the memory of a delivered message for the next one", async () => {
      await using fixture = await listen();
      const [client, connection] = await fixture.pair();
      const frames = connection.frames[Symbol.asyncIterator]();
      await client.send(withLengthPrefix(text("first")));
      const { value } = await frames.next();
      await client.send(withLengthPrefix(text("other")));
      await frames.next();
      expect(asText(value)).toBe("first");
    });

    test("sends the length prefix and then the parts in order", async () => {
      await using fixture = await listen();
      const [client, connection] = await fixture.pair();
      const sent = Promise.all([connection.send([text("a"), text("bc")]), connection.send([]), connection.send([text("d")])]);
      const expected = concatParts([withLengthPrefix(text("abc")), withLengthPrefix(text("")), withLengthPrefix(text("d"))]);
      expect(await receive(client, expected.byteLength)).toEqual(expected);
      await sent;
    });

    test.each([
      ["negative", -1],
      ["one above the limit", 1001],
      ["the beginning of an HTTP request", 0x47455420],
    ])("a length prefix that is %s ends the connection, and the reason describes the first bytes", async (_, size) => {
      await using fixture = await listen({ maxFrameBytes: 1000 });
      const [client, connection] = await fixture.pair();
      const bytes = withLengthPrefix(text("xy"));
      new DataView(bytes.buffer).setInt32(0, size);
      await client.send(concatParts([withLengthPrefix(text("before")), bytes]));
      const reason = await connection.closed;
      expect(reason).toMatchObject({ kind: "closed-here", code: "MALFORMED", message: `no message: ${[...bytes].join(" ")}` });
      await client.closed;
      expect(fixture.budget.held).toBe(0);
      const [again, accepted] = await fixture.pair();
      await again.send(withLengthPrefix(new Uint8Array(1000)));
      expect(await take(accepted, 1)).toHaveLength(1);
    });

    test("a large message waits for the memory budget, small ones do not", async () => {
      await using fixture = await listen({ budgetBytes: 2 * MIB });
      const [first, firstAccepted] = await fixture.pair();
      const [second, secondAccepted] = await fixture.pair();
      void first.send(withLengthPrefix(new Uint8Array(2 * MIB)));
      await take(firstAccepted, 1);
      void second.send(concatParts([withLengthPrefix(text("small")), withLengthPrefix(new Uint8Array(MIB).fill(7))]));
      const frames = secondAccepted.frames[Symbol.asyncIterator]();
      expect(asText((await frames.next()).value)).toBe("small");
      const large = frames.next();
      await until(() => fixture.budget.waiting === 1);
      fixture.budget.give(2 * MIB);
      const { value } = await large;
      expect(value).toHaveLength(MIB);
      expect(value?.every((byte: number) => byte === 7)).toBe(true);
      expect(fixture.budget.held).toBe(MIB);
    });

    test("the budget of a message that never becomes complete is given back", async () => {
      await using fixture = await listen();
      const [client, connection] = await fixture.pair();
      const taken = take(connection, 1);
      await client.send(withLengthPrefix(new Uint8Array(MIB)).subarray(0, MIB / 2));
      await until(() => connection.arriving !== null && connection.arriving.received === MIB / 2 - 4);
      expect(connection.arriving).toEqual({ bytes: MIB, received: MIB / 2 - 4 });
      expect(fixture.budget.held).toBe(MIB);
      client.close();
      await connection.closed;
      await until(() => fixture.budget.held === 0);
      expect(connection.arriving).toBeNull();
      expect(await taken).toEqual([]);
    });

    test("a large message takes no budget until the reader asks for it", async () => {
      await using fixture = await listen({ budgetBytes: MIB });
      const [client, connection] = await fixture.pair();
      void client.send(withLengthPrefix(new Uint8Array(MIB).fill(7)));
      await until(() => connection.traffic.receivedBytes > 0);
      await settled();
      expect(fixture.budget.held).toBe(0);
      const [frame] = await take(connection, 1);
      expect(frame?.filter((byte) => byte === 7)).toHaveLength(MIB);
      expect(fixture.budget.held).toBe(MIB);
    });

    test("a client is slowed down while its messages are not read", async () => {
      await using fixture = await listen({ budgetBytes: 1024 * MIB });
      const [client, connection] = await fixture.pair();
      const one = withLengthPrefix(new Uint8Array(MIB));
      let sent = 0;
      void (async () => {
        for (; sent < 64; sent++) await client.send(one);
      })();
      await settled();
      expect(fixture.budget.held).toBeLessThan(8 * MIB);
      expect(await take(connection, 64)).toHaveLength(64);
    });

    test("`arriving` is null while reading is paused because earlier messages are unread", async () => {
      await using fixture = await listen();
      const [client, connection] = await fixture.pair();
      const [whole, half] = [withLengthPrefix(new Uint8Array(MIB)), withLengthPrefix(new Uint8Array(MIB)).subarray(0, MIB / 2)];
      void client.send(concatParts([whole, half]));
      await until(() => connection.traffic.receivedBytes > 0);
      await settled();
      expect(connection.arriving).toBeNull();
      void take(connection, 2);
      await until(() => connection.arriving?.received === MIB / 2 - 4);
    });

    test("send waits while the client does not read, and is rejected when the connection ends", async () => {
      await using fixture = await listen();
      const [client, connection] = await fixture.pair();
      let sent = 0;
      const sends = Array.from({ length: 64 }, () => connection.send([new Uint8Array(MIB)]).then(() => sent++));
      const outcome = Promise.allSettled(sends);
      await settled();
      expect(sent).toBeLessThan(32);
      connection.close({ code: "STALLED", message: "reads no responses" });
      expect((await outcome).at(-1)).toMatchObject({ status: "rejected" });
      await expect(connection.send([text("late")])).rejects.toBeInstanceOf(NetworkError);
      client.close();
    });

    test("the traffic counts the bytes of an incomplete message", async () => {
      await using fixture = await listen();
      const [client, { traffic }] = await fixture.pair();
      expect(traffic.silentMs).toBe(Infinity);
      await client.send(withLengthPrefix(new Uint8Array(1000)).subarray(0, 300));
      await until(() => traffic.receivedBytes === 300);
      expect(traffic.silentMs).toBeLessThan(Infinity);
    });

    test("closing delivers what was sent, even if the client's data is still unread", async () => {
      await using fixture = await listen();
      const [client, connection] = await fixture.pair();
      await client.send(withLengthPrefix(new Uint8Array(1000)));
      await settled();
      // The client can have read the message, and the test have ended, before TLS reports the write. Then the send rejects.
      connection.send([new Uint8Array(300_000).fill(5)]).catch(() => {});
      void client.send(withLengthPrefix(new Uint8Array(1000)));
      connection.close();
      connection.close();
      expect((await receive(client, 300_004)).byteLength).toBe(300_004);
      expect((await connection.closed).kind).toBe("closed-here");
      client.close();
    });

    test("messages that a client sent before it disconnected are still delivered", async () => {
      await using fixture = await listen();
      const [client, connection] = await fixture.pair();
      await client.send(concatParts([withLengthPrefix(text("a")), withLengthPrefix(text("b"))]));
      client.close();
      expect((await connection.closed).kind).toBe("finished");
      expect((await take(connection, 3)).map(asText)).toEqual(["a", "b"]);
    });

    test("connections beyond the limit are refused until another one ends", async () => {
      await using fixture = await listen({ maxConnections: 2 });
      const [first, accepted] = await fixture.pair();
      await fixture.pair();
      await fixture
        .dial()
        .then((third) => third.closed)
        .catch(() => {});
      await until(() => fixture.refusedPeers.length === 1);
      first.close();
      await accepted.closed;
      await settled();
      const [again, connection] = await fixture.pair();
      await again.send(withLengthPrefix(text("in")));
      expect((await take(connection, 1)).map(asText)).toEqual(["in"]);
    });

    test("closing the listener breaks open connections and refuses new ones", async () => {
      await using fixture = await listen();
      const [client, connection] = await fixture.pair();
      await fixture.listener.close(0);
      expect((await connection.closed).kind).toBe("reset");
      await client.closed;
      await expect(fixture.dial()).rejects.toThrow();
    });

    test("closing the listener with a grace period lets connections close cleanly", async () => {
      await using fixture = await listen();
      const [client, connection] = await fixture.pair();
      const closing = fixture.listener.close(5000);
      await client.send(withLengthPrefix(text("last")));
      expect((await take(connection, 1)).map(asText)).toEqual(["last"]);
      client.close();
      expect((await connection.closed).kind).toBe("finished");
      await closing;
    });

    test("the error for an address in use names it", async () => {
      await using fixture = await listen();
      const { host, port } = fixture.listener.address;
      const again = fixture.setup.network.listenFramed({ host, port }, () => {}, fixture.limits);
      await expect(again).rejects.toThrow(`${host}:${port}`);
      await expect(again).rejects.toBeInstanceOf(NetworkError);
    });
  });
}

function asText(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes);
}

function withLengthPrefix(message: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(4 + message.byteLength);
  new DataView(bytes.buffer).setInt32(0, message.byteLength);
  bytes.set(message, 4);
  return bytes;
}

async function sendInPieces(client: ByteClient, bytes: Uint8Array, pieceSizes: readonly number[]): Promise<void> {
  for (let at = 0, i = 0; at < bytes.byteLength; i++) {
    const end = at + (pieceSizes[i % pieceSizes.length] ?? 1);
    await client.send(bytes.subarray(at, end));
    await new Promise((resolve) => setImmediate(resolve));
    at = end;
  }
}

async function take(connection: FramedConnection, count: number): Promise<Uint8Array[]> {
  const frames: Uint8Array[] = [];
  if (count === 0) return frames;
  for await (const frame of connection.frames) {
    frames.push(frame);
    if (frames.length === count) break;
  }
  return frames;
}

async function receive(client: ByteClient, count: number): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  let bytes = 0;
  for await (const part of client.bytes) {
    parts.push(part);
    bytes += part.byteLength;
    if (bytes >= count) break;
  }
  return concatParts(parts);
}

async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((resolve) => setImmediate(resolve));
}
