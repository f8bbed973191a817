import type { Frame, FramedConnection, Reason, Session } from "@ottla/host";
import type { Traffic } from "./traffic.ts";

/** Sends the messages of one connection in order, holding each back while `traffic` is interrupted or delayed. */
class Outbox {
  readonly #send: (frame: Frame) => Promise<void>;
  readonly #traffic: Traffic;
  /** How many messages wait to pass. While any does, a new message queues behind it. */
  #held = 0;
  #last: Promise<void> = Promise.resolve();

  constructor(traffic: Traffic, send: (frame: Frame) => Promise<void>) {
    this.#traffic = traffic;
    this.#send = send;
  }

  send(frame: Frame): Promise<void> {
    if (this.#held === 0 && this.#traffic.passesAtOnce) return this.#send(frame);
    // The sender may use its buffers again as soon as this returns.
    const copy = frame.map((part) => part.slice());
    this.#held++;
    const sent = this.#last.then(async () => {
      await this.#traffic.pass();
      this.#held--;
      await this.#send(copy);
    });
    this.#last = sent.catch(() => {});
    return sent;
  }
}

/** Yields the incoming frames, each once `traffic` lets it pass. The end of the connection is held back too, because a frozen process would not notice it. */
async function* heldFrames(frames: AsyncIterable<Uint8Array>, traffic: Traffic): AsyncGenerator<Uint8Array, void> {
  for await (const frame of frames) {
    if (!traffic.passesAtOnce) await traffic.pass();
    yield frame;
  }
  await traffic.pass();
}

async function heldClose(closed: Promise<Reason>, traffic: Traffic): Promise<Reason> {
  const reason = await closed;
  await traffic.pass();
  return reason;
}

/** Wraps a gRPC session, so that its messages are held back while `traffic` is interrupted or delayed. */
export function heldSession(session: Session, traffic: Traffic): Session {
  const outbox = new Outbox(traffic, (frame) => session.send(frame));
  const { service, attributes, peer, certificate } = session;
  return {
    service,
    attributes,
    peer,
    certificate,
    frames: heldFrames(session.frames, traffic),
    closed: heldClose(session.closed, traffic),
    send: (frame) => outbox.send(frame),
    close: (reason) => session.close(reason),
  };
}

/** Wraps the connection of a Kafka client, so that its messages are held back while `traffic` is interrupted or delayed. */
export function heldConnection(connection: FramedConnection, traffic: Traffic): FramedConnection {
  const outbox = new Outbox(traffic, (frame) => connection.send(frame));
  const { peer, local, remote, certificate } = connection;
  return {
    peer,
    local,
    remote,
    certificate,
    get arriving() {
      return connection.arriving;
    },
    frames: heldFrames(connection.frames, traffic),
    closed: heldClose(connection.closed, traffic),
    send: (frame) => outbox.send(frame),
    limitFrames: (bytes) => connection.limitFrames(bytes),
    close: (reason) => connection.close(reason),
  };
}
