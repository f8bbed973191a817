import net from "node:net";
import type { ISocketFactory } from "kafkajs";
import { freePort } from "../rigs/ports.ts";

/** Leads all connections of a program to one broker, as a name in DNS does. */
export class Switch {
  readonly #sockets: net.Socket[] = [];
  #port = 0;

  readonly socketFactory: ISocketFactory = ({ onConnect }) => {
    const socket = net.connect({ host: "127.0.0.1", port: this.#port }, onConnect);
    this.#sockets.push(socket);
    return socket;
  };

  dropResponses(): void {
    for (const socket of this.#sockets) socket.removeAllListeners("data");
  }

  /** Breaks the open connections. Without a broker, new ones are refused. */
  async leadTo([broker]: readonly string[]): Promise<void> {
    this.#port = broker === undefined ? await freePort() : Number(new URL(`tcp://${broker}`).port);
    const open = this.#sockets.splice(0).filter(({ destroyed }) => !destroyed);
    await Promise.all(open.map((socket) => new Promise((resolve) => socket.destroy(new Error("ECONNRESET")).on("close", resolve))));
  }
}
