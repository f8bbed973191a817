import { deserialize, serialize } from "node:v8";
import type { MessagePort } from "node:worker_threads";

/** Exchanges messages with another thread, in order. Those of one turn of the event loop travel together, and wake the thread once. */
export class Mailbox<Sent, Received> {
  readonly #port: Pick<MessagePort, "postMessage">;
  readonly #waiting: Sent[] = [];

  constructor(port: MessagePort, receive: (message: Received) => void) {
    this.#port = port;
    port.on("message", (bytes: Uint8Array) => {
      for (const message of deserialize(bytes) as Received[]) receive(message);
    });
  }

  send(message: Sent): void {
    if (this.#waiting.push(message) === 1) setImmediate(() => this.#flush());
  }

  #flush(): void {
    // `postMessage` alone would copy the whole buffer of which a key or value is a part.
    const bytes = serialize(this.#waiting.splice(0));
    this.#port.postMessage(bytes, [bytes.buffer]);
  }
}
