import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";

/** Sends a request that was held back, and resolves once the broker has responded. The connection stays open. */
export type Deliver = () => Promise<void>;

/** A TCP proxy in front of a broker that can break a client's connection at a request, and deliver that request later. */
export class DelayingProxy implements AsyncDisposable {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #wanted: { readonly apiKey: number; onHeld(deliver: Deliver): void } | null = null;

  constructor(port: number, brokerPort: number) {
    this.#server = createServer((client) => this.#relay(client, connect(brokerPort, "127.0.0.1"))).listen(port, "127.0.0.1");
  }

  /** Holds back the next request of this API. */
  holdNext(apiKey: number): Promise<Deliver> {
    return new Promise((onHeld) => (this.#wanted = { apiKey, onHeld }));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await once(this.#server.close(), "close");
  }

  #relay(client: Socket, broker: Socket): void {
    let isHeld = false;
    let bytes = Buffer.alloc(0);
    for (const socket of [client, broker]) this.#sockets.add(socket.setNoDelay().on("error", () => {}));
    broker.on("data", (chunk: Buffer) => client.write(chunk)).on("close", () => client.destroy());
    client.on("close", () => isHeld || broker.destroy());
    client.on("data", (chunk: Buffer) => {
      bytes = Buffer.concat([bytes, chunk]);
      while (!isHeld && bytes.length >= 4 && bytes.length >= 4 + bytes.readInt32BE()) {
        const request = bytes.subarray(0, 4 + bytes.readInt32BE());
        bytes = bytes.subarray(request.length);
        if (this.#wanted?.apiKey !== request.readInt16BE(4)) {
          broker.write(request);
          continue;
        }
        isHeld = true;
        client.destroy();
        this.#wanted.onHeld(async () => {
          broker.write(request);
          await once(broker, "data");
        });
        this.#wanted = null;
      }
    });
  }
}
