import type { Logger, MemoryHost, Session } from "@ottla/host";
import { silentLogger } from "@ottla/host";
import { kafka } from "@ottla/protocol";
import type { BrokerRig } from "../../broker.test.kit.ts";

type AnyApi<Written> = kafka.Api<unknown, never, Written>;

export function requestFrame<Written>(
  api: AnyApi<Written>,
  version: number,
  body: Written,
  correlationId: number,
  clientId = "test",
): Buffer {
  return Buffer.concat(kafka.encodeRequest(api, version, { correlationId, clientId }, body));
}

export function withSize(frame: Uint8Array): Buffer {
  const size = Buffer.alloc(4);
  size.writeInt32BE(frame.length);
  return Buffer.concat([size, frame]);
}

interface WireOptions {
  readonly listener?: number;
  readonly reads?: boolean;
  /** The client's machine. */
  readonly from?: MemoryHost;
}

/** A raw connection for tests: sends bytes, and collects whole answers with their correlation ids. */
export class Wire {
  /** Correlation ids in the order in which the answers came. */
  readonly answered: number[] = [];
  readonly answers: Buffer[] = [];
  ended = false;
  readonly #rig: BrokerRig;
  readonly #session: Session;

  private constructor(rig: BrokerRig, session: Session, reads: boolean) {
    this.#rig = rig;
    this.#session = session;
    void session.closed.then(() => (this.ended = true));
    if (reads) void this.read();
  }

  static async open(rig: BrokerRig, { listener = 0, reads = true, from = rig.host }: WireOptions = {}): Promise<Wire> {
    const address = rig.kafka[listener];
    if (address === undefined) throw new Error(`there is no listener ${listener}`);
    return new Wire(
      rig,
      await rig.run(from.network.dialBytes({ ...address, host: rig.host.network.hostName }, new AbortController().signal)),
      reads,
    );
  }

  send(bytes: Uint8Array): Promise<void> {
    return this.#session.send([bytes]);
  }

  async ask<Written>(api: AnyApi<Written>, version: number, body: Written, correlationId: number): Promise<void> {
    await this.send(withSize(requestFrame(api, version, body, correlationId)));
  }

  /** What is answered to a request. */
  async answer(correlationId: number): Promise<Buffer> {
    await this.#rig.host.clock.runUntil(() => this.answered.includes(correlationId) || this.ended);
    const answer = this.answers[this.answered.indexOf(correlationId)];
    if (answer === undefined) throw new Error(`the connection ended before request ${correlationId} was answered`);
    return answer;
  }

  /** Lets everything happen that can happen at once. */
  async settled(): Promise<void> {
    await this.#rig.host.clock.advance(1);
  }

  close(): void {
    this.#session.close();
  }

  /** The first bytes that arrive, at least so many; for a connection that was opened without reading. */
  async bytes(count: number): Promise<Buffer> {
    let received = Buffer.alloc(0);
    const chunks = this.#session.frames[Symbol.asyncIterator]();
    while (received.length < count) {
      const { value, done } = await this.#rig.run(chunks.next());
      if (done === true) break;
      received = Buffer.concat([received, value]);
    }
    return received;
  }

  /** Takes answers from now on; to be called once, of a connection that was opened without. */
  async read(): Promise<void> {
    let received = Buffer.alloc(0);
    for await (const chunk of this.#session.frames) {
      received = Buffer.concat([received, chunk]);
      while (received.length >= 4 && received.length >= 4 + received.readInt32BE(0)) {
        const end = 4 + received.readInt32BE(0);
        this.answered.push(received.readInt32BE(4));
        this.answers.push(received.subarray(4, end));
        received = received.subarray(end);
      }
    }
  }
}

/** A logger that records warnings and errors. */
export function recordingLogger(): { logger: Logger; logged: string[] } {
  const logged: string[] = [];
  const record = (_: object, text: string): void => void logged.push(text);
  const logger: Logger = { ...silentLogger, warn: record, error: record, child: () => logger };
  return { logger, logged };
}
