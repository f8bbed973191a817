import { describe, expect, test } from "vitest";
import {
  NetworkError,
  type Attributes,
  type DialTls,
  type Listener,
  type ListenTls,
  type Network,
  type Session,
  sessionRejection,
} from "../network.ts";

const MIB = 1 << 20;
const SERVICE = "test.v1.Test/Stream";

interface Machines {
  readonly dialling: Network;
  readonly listening: Network;
  /** The host name of the listening machine. */
  readonly host: string;
  readonly tls?: { readonly listen: ListenTls; readonly dial: DialTls };
}

/**
 * The tests that every {@link Network} must pass for sessions: two-way streams of frames between a side that dials and a side that accepts.
 * Attributes are the headers that the two sides exchange when a session opens.
 * @param open returns the networks of two machines; the second one listens
 */
export function networkContract(name: string, open: () => Machines): void {
  /**
   * Starts a listener. In the fixture that is returned, `dial` opens a session to the listener and returns the dialling end. `pair` opens
   * one and returns both ends.
   */
  async function startListener(
    options: { accept?: (session: Session) => Attributes; maxFrameBytes?: number; maxSessions?: number } = {},
  ): Promise<{
    dial: (attributes?: Attributes, maxFrameBytes?: number, service?: string) => Promise<Session>;
    pair: (attributes?: Attributes) => Promise<[dialled: Session, accepted: Session]>;
    listener: Listener;
    networks: Machines;
    [Symbol.asyncDispose]: () => Promise<void>;
  }> {
    const networks = open();
    const accepted: Session[] = [];
    const listener = await networks.listening.listen(
      { host: networks.host, port: 0 },
      [
        {
          name: SERVICE,
          accept(session) {
            const attributes = options.accept?.(session) ?? {};
            accepted.push(session);
            return attributes;
          },
        },
      ],
      { maxFrameBytes: options.maxFrameBytes ?? 4 * MIB, maxSessions: options.maxSessions ?? 100, ...listenTls(networks) },
    );
    const dial = (attributes: Attributes = {}, maxFrameBytes = 4 * MIB, service = SERVICE): Promise<Session> =>
      networks.dialling.dial(listener.address, service, {
        attributes,
        maxFrameBytes,
        signal: AbortSignal.timeout(5000),
        ...dialTls(networks),
      });
    return {
      dial,
      async pair(attributes) {
        const dialled = await dial(attributes);
        const other = accepted.at(-1);
        if (other === undefined) throw new Error("nothing was accepted");
        return [dialled, other];
      },
      listener,
      networks,
      async [Symbol.asyncDispose]() {
        await networks.dialling.close();
        await listener.close(0);
        await networks.listening.close();
      },
    };
  }

  describe(`a network (${name})`, () => {
    test("on the accepting side send copies the parts before it returns", async () => {
      await using fixture = await startListener();
      const [dialled, accepted] = await fixture.pair();
      const part = new Uint8Array(100_000).fill(1);
      const sent = accepted.send([text("a"), part]);
      part.fill(2);
      await sent;
      const frames = dialled.frames[Symbol.asyncIterator]();
      const { value } = await frames.next();
      expect(value?.length).toBe(100_001);
      expect(value?.indexOf(2)).toBe(-1);
    });

    test("carries frames in order both ways, parts joined", async () => {
      await using fixture = await startListener();
      const [dialled, accepted] = await fixture.pair();
      await dialled.send([text("a"), text("bc")]);
      await dialled.send([new Uint8Array()]);
      await dialled.send([]);
      await dialled.send([text("d")]);
      await accepted.send([text("x")]);
      expect(await take(accepted, 4)).toEqual(["abc", "", "", "d"]);
      expect(await take(dialled, 1)).toEqual(["x"]);
    });

    test("passes attributes both ways, whatever characters they contain", async () => {
      await using fixture = await startListener({ accept: () => ({ "ottla-cluster-id": "ü 100% 🙂" }) });
      const [dialled, accepted] = await fixture.pair({ "ottla-client-id": "a%20b\nc", authorization: "Basic YTpi" });
      expect(dialled.attributes).toEqual({ "ottla-cluster-id": "ü 100% 🙂" });
      expect(accepted.attributes).toMatchObject({ "ottla-client-id": "a%20b\nc", authorization: "Basic YTpi" });
      expect(accepted.attributes[":authority"]).toBe(`${fixture.listener.address.host}:${fixture.listener.address.port}`);
      expect(accepted.service).toBe(SERVICE);
    });

    test("never shares a buffer between the two sides", async () => {
      await using fixture = await startListener();
      const [dialled, accepted] = await fixture.pair();
      const frame = text("before");
      await dialled.send([frame]);
      frame.fill(0);
      expect(await take(accepted, 1)).toEqual(["before"]);
    });

    test("slice copies a received frame, so that a few bytes do not keep the whole message in memory", async () => {
      await using fixture = await startListener();
      const [dialled, accepted] = await fixture.pair();
      for (const [from, to] of [
        [dialled, accepted],
        [accepted, dialled],
      ] as const) {
        await from.send([new Uint8Array(100_000)]);
        const { value } = await to.frames[Symbol.asyncIterator]().next();
        expect(value?.slice(0, 16).buffer.byteLength).toBe(16);
      }
    });

    test.each(["dialling", "accepting"])("an orderly close by the %s side delivers what was sent", async (side) => {
      await using fixture = await startListener();
      const [dialled, accepted] = await fixture.pair();
      const [closer, other] = side === "dialling" ? [dialled, accepted] : [accepted, dialled];
      for (let frame = 0; frame < 50; frame += 1) void closer.send([new Uint8Array(50_000).fill(frame)]);
      closer.close();
      closer.close();
      const received: number[] = [];
      for await (const frame of other.frames) received.push(frame[0] ?? -1);
      expect(received).toEqual(Array.from({ length: 50 }, (_, frame) => frame));
      expect((await other.closed).kind).toBe("finished");
      expect((await closer.closed).kind).toBe("closed-here");
      await expect(closer.send([text("late")])).rejects.toBeInstanceOf(NetworkError);
      await expect(other.send([text("late")])).rejects.toBeInstanceOf(NetworkError);
    });

    test.each(["dialling", "accepting"])("a close with a reason by the %s side reaches the other with code and text", async (side) => {
      await using fixture = await startListener();
      const [dialled, accepted] = await fixture.pair();
      const [closer, other] = side === "dialling" ? [dialled, accepted] : [accepted, dialled];
      closer.close({ code: "NOT_CONTROLLER", message: "node 3 leads: ü 50%" });
      expect(await take(other, 1)).toEqual([]);
      expect(await other.closed).toEqual({ kind: "rejected", code: "NOT_CONTROLLER", message: "node 3 leads: ü 50%" });
      expect((await closer.closed).kind).toBe("closed-here");
    });

    test("a service that refuses a session says why", async () => {
      await using fixture = await startListener({
        accept: () => {
          throw sessionRejection("WRONG_NODE", "this is node 7");
        },
      });
      await expect(fixture.dial()).rejects.toMatchObject({ reason: { kind: "rejected", code: "WRONG_NODE", message: "this is node 7" } });
    });

    test("the error for an unknown service names it", async () => {
      await using fixture = await startListener();
      await expect(fixture.dial({}, MIB, "test.v1.Test/Other")).rejects.toMatchObject({
        reason: { kind: "rejected", code: "UNIMPLEMENTED", message: expect.stringContaining("test.v1.Test/Other") },
      });
    });

    test.each(["dialling", "accepting"])("send waits until the other side reads, on the %s side", async (side) => {
      await using fixture = await startListener();
      const [dialled, accepted] = await fixture.pair();
      const [sender, reader] = side === "dialling" ? [dialled, accepted] : [accepted, dialled];
      let sent = 0;
      let read = 0;
      const sending = (async () => {
        for (; sent < 64; sent += 1) await sender.send([new Uint8Array(MIB)]);
        sender.close();
      })();
      await settled();
      // Nothing has been read yet, so the sender must be blocked, long before its 64 frames are out.
      expect(sent).toBeLessThan(32);
      for await (const frame of reader.frames) {
        read += 1;
        expect(frame.byteLength).toBe(MIB);
        if (read === 64) break;
      }
      await sending;
      expect(read).toBe(64);
    });

    test("a send that waits for a reader is rejected when the session ends", async () => {
      await using fixture = await startListener();
      const [dialled, accepted] = await fixture.pair();
      const sends: Promise<void>[] = [];
      for (let frame = 0; frame < 32; frame += 1) sends.push(accepted.send([new Uint8Array(MIB)]));
      const outcome = Promise.allSettled(sends);
      await settled();
      dialled.close({ code: "ENOUGH", message: "no more" });
      expect((await outcome).at(-1)?.status).toBe("rejected");
    });

    test("a frame above the listener's limit ends the session, not the listener", async () => {
      await using fixture = await startListener({ maxFrameBytes: 1000 });
      const [dialled, accepted] = await fixture.pair();
      await dialled.send([new Uint8Array(1001)]);
      const reason = await dialled.closed;
      expect(reason).toMatchObject({ kind: "rejected", code: "RESOURCE_EXHAUSTED" });
      expect(reason.message).toMatch(/1001.*1000/);
      await accepted.closed;
      const [again, againAccepted] = await fixture.pair();
      await again.send([new Uint8Array(1000)]);
      expect(await take(againAccepted, 1)).toHaveLength(1);
    });

    test("each dial's own frame limit is honoured", async () => {
      await using fixture = await startListener({
        accept: (session) => {
          void session.send([new Uint8Array(2000)]);
          return {};
        },
      });
      const small = await fixture.dial({}, 1000);
      const large = await fixture.dial({}, 3000);
      expect(await take(large, 1)).toHaveLength(1);
      expect(await take(small, 1)).toEqual([]);
      expect(await small.closed).toMatchObject({ code: "RESOURCE_EXHAUSTED", message: expect.stringMatching(/2000.*1000/) });
    });

    test("sessions beyond the limit are refused until another one ends", async () => {
      await using fixture = await startListener({ maxSessions: 2 });
      const [first, firstAccepted] = await fixture.pair();
      await fixture.dial();
      await expect(fixture.dial()).rejects.toMatchObject({
        reason: { kind: "rejected", code: "RESOURCE_EXHAUSTED", message: expect.stringContaining("2 sessions") },
      });
      first.close();
      await firstAccepted.closed;
      await settled();
      await fixture.dial();
    });

    test("dialling an address without a listener is refused, and works as soon as there is one", async () => {
      const machines = open();
      const { dialling, listening, host } = machines;
      const options = { maxFrameBytes: MIB, maxSessions: 10, ...listenTls(machines) };
      const first = await listening.listen({ host, port: 0 }, [], options);
      await first.close(0);
      const dial = (): Promise<Session> =>
        dialling.dial(first.address, SERVICE, {
          attributes: {},
          maxFrameBytes: MIB,
          signal: AbortSignal.timeout(5000),
          ...dialTls(machines),
        });
      await expect(dial()).rejects.toMatchObject({ reason: { kind: "refused" } });
      await expect(dialling.probe(first.address, AbortSignal.timeout(5000))).rejects.toMatchObject({ reason: { kind: "refused" } });
      const second = await listening.listen(first.address, [{ name: SERVICE, accept: () => ({}) }], options);
      await dialling.probe(first.address, AbortSignal.timeout(5000));
      await dial();
      await dialling.close();
      await second.close(0);
    });

    test("dial rejects when its signal aborts", async () => {
      await using fixture = await startListener();
      const controller = new AbortController();
      const dialling = fixture.networks.dialling.dial(fixture.listener.address, SERVICE, {
        attributes: {},
        maxFrameBytes: MIB,
        signal: controller.signal,
        ...dialTls(fixture.networks),
      });
      controller.abort();
      await expect(dialling).rejects.toMatchObject({ reason: { kind: "closed-here" } });
    });

    test("the error for an address in use names it", async () => {
      await using fixture = await startListener();
      const { host, port } = fixture.listener.address;
      const again = fixture.networks.listening.listen({ host, port }, [], { maxFrameBytes: MIB, maxSessions: 1 });
      await expect(again).rejects.toThrow(`${host}:${port}`);
      await expect(again).rejects.toBeInstanceOf(NetworkError);
    });

    test("closing a listener breaks the sessions that do not end by themselves", async () => {
      await using fixture = await startListener();
      const [dialled, accepted] = await fixture.pair();
      await fixture.listener.close(0);
      expect((await dialled.closed).kind).toBe("reset");
      expect((await accepted.closed).kind).toBe("reset");
      await expect(fixture.dial()).rejects.toMatchObject({ reason: { kind: "refused" } });
    });

    test("closing a listener with a grace period lets sessions close cleanly", async () => {
      await using fixture = await startListener();
      const [dialled, accepted] = await fixture.pair();
      const closing = fixture.listener.close(5000);
      await dialled.send([text("last")]);
      dialled.close();
      expect(await take(accepted, 2)).toEqual(["last"]);
      expect((await accepted.closed).kind).toBe("finished");
      await closing;
    });

    test("closing the dialling network closes its sessions cleanly", async () => {
      await using fixture = await startListener();
      const [dialled, accepted] = await fixture.pair();
      await dialled.send([text("last")]);
      const closing = fixture.networks.dialling.close();
      expect(await take(accepted, 2)).toEqual(["last"]);
      expect((await accepted.closed).kind).toBe("finished");
      await closing;
      await expect(fixture.dial()).rejects.toBeInstanceOf(NetworkError);
    });
  });
}

function listenTls({ tls }: Machines): { tls?: ListenTls } {
  return tls === undefined ? {} : { tls: tls.listen };
}

function dialTls({ tls }: Machines): { tls?: DialTls } {
  return tls === undefined ? {} : { tls: tls.dial };
}

export function text(value: string): Uint8Array {
  return new TextEncoder().encode(value);
}

/** Reads `count` frames, as text; fewer if the session ends first. */
async function take(session: Session, count: number): Promise<string[]> {
  const frames: string[] = [];
  for await (const frame of session.frames) {
    frames.push(new TextDecoder().decode(frame));
    if (frames.length === count) break;
  }
  return frames;
}

/** Waits for 50 turns of the event loop, so that work that is not blocked can finish. */
export async function settled(): Promise<void> {
  for (let turn = 0; turn < 50; turn += 1) await new Promise((resolve) => setImmediate(resolve));
}
