import type { DialledConnection, Frame, FramedConnection, Reason, Session } from "@ottla/host";
import type { MessageFlow } from "./message-flow.ts";
import { intercepted } from "./request-frames.ts";

/** Sends the messages of one connection in order, holding each back while `flow` is interrupted or delayed. */
class Outbox {
  readonly #send: (frame: Frame) => Promise<void>;
  readonly #flow: MessageFlow;
  /** How many messages wait to pass. While any does, a new message queues behind it. */
  #held = 0;
  #last: Promise<void> = Promise.resolve();

  constructor(flow: MessageFlow, send: (frame: Frame) => Promise<void>) {
    this.#flow = flow;
    this.#send = send;
  }

  send(frame: Frame): Promise<void> {
    if (this.#held === 0 && this.#flow.passesAtOnce) return this.#send(frame);
    // The sender may use its buffers again as soon as this returns.
    const copy = frame.map((part) => part.slice());
    this.#held++;
    const sent = this.#last.then(async () => {
      await this.#flow.pass();
      this.#held--;
      await this.#send(copy);
    });
    this.#last = sent.catch(() => {});
    return sent;
  }
}

/**
 * Yields the incoming frames, each once `flow` lets it pass. The end of the connection is held back too, because a frozen process would not
 * notice it.
 */
async function* heldFrames(frames: AsyncIterable<Uint8Array>, flow: MessageFlow): AsyncGenerator<Uint8Array, void> {
  for await (const frame of frames) {
    if (!flow.passesAtOnce) await flow.pass();
    yield frame;
  }
  await flow.pass();
}

async function heldClose(closed: Promise<Reason>, flow: MessageFlow): Promise<Reason> {
  const reason = await closed;
  await flow.pass();
  return reason;
}

/** Wraps a gRPC session, so that its messages are held back while `flow` is interrupted or delayed. */
export function heldSession(session: Session, flow: MessageFlow): Session {
  const outbox = new Outbox(flow, (frame) => session.send(frame));
  const { service, attributes, peer, certificate, traffic } = session;
  return {
    service,
    attributes,
    peer,
    certificate,
    traffic,
    frames: heldFrames(session.frames, flow),
    closed: heldClose(session.closed, flow),
    send: (frame) => outbox.send(frame),
    close: (reason) => session.close(reason),
  };
}

/** Wraps the connection of a Kafka client, so that its messages are held back while `flow` is interrupted or delayed.
 * @param port the port that the client has dialled, which behind a slow link is not that of the socket */
export function heldConnection(connection: FramedConnection, flow: MessageFlow, port: number): FramedConnection {
  const outbox = new Outbox(flow, (frame) => connection.send(frame));
  return intercepted(connection, {
    local: { ...connection.local, port },
    frames: heldFrames(connection.frames, flow),
    closed: heldClose(connection.closed, flow),
    send: (frame) => outbox.send(frame),
  });
}

/** The same for the client's side of the connection. */
export function heldDialledConnection(connection: DialledConnection, flow: MessageFlow): DialledConnection {
  const outbox = new Outbox(flow, (frame) => connection.send(frame));
  return {
    traffic: connection.traffic,
    frames: heldFrames(connection.frames, flow),
    closed: heldClose(connection.closed, flow),
    send: (frame) => outbox.send(frame),
    close: (reason) => connection.close(reason),
  };
}
