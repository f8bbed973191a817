import { createServer, type Server } from "node:net";

/** The blocks of ports are below the ephemeral ports of the operating system, so that a broker that was down finds its ports still free. */
const FIRST_PORT = 10_240;
const BLOCKS = 340;
const BLOCK_PORTS = 64;

/** Ports of this machine that no other test cluster uses. A cluster reserves a block by listening at its first port. */
export class PortBlock implements Disposable {
  readonly #reservation: Server;
  readonly #first: number;
  #taken = 0;

  private constructor(reservation: Server, first: number) {
    this.#reservation = reservation;
    this.#first = first;
  }

  /** @throws Error when all blocks are in use */
  static async take(): Promise<PortBlock> {
    // Start at a random block, so that clusters rarely compete for the same one.
    const start = process.pid * 7 + Math.floor(Math.random() * BLOCKS);
    for (let at = 0; at < BLOCKS; at++) {
      const first = FIRST_PORT + ((start + at) % BLOCKS) * BLOCK_PORTS;
      const reservation = await listen(first);
      if (reservation !== null) return new PortBlock(reservation, first);
    }
    throw new Error(`All ports from ${FIRST_PORT} to ${FIRST_PORT + BLOCKS * BLOCK_PORTS - 1} are in use: close some clusters`);
  }

  /** Returns the next port that is free. Other programs may listen inside the block, too.
   * @throws Error when the block is used up */
  async next(): Promise<number> {
    while (++this.#taken < BLOCK_PORTS) {
      const port = this.#first + this.#taken;
      const server = await listen(port);
      if (server === null) continue;
      await new Promise((resolve) => server.close(resolve));
      return port;
    }
    throw new Error("This cluster has no ports for another broker");
  }

  /** Lets the process end while it holds the block. */
  unref(): this {
    this.#reservation.unref();
    return this;
  }

  [Symbol.dispose](): void {
    this.#reservation.close();
  }
}

/** Returns null if the port is in use. */
function listen(port: number): Promise<Server | null> {
  const server = createServer((socket) => socket.destroy());
  return new Promise((resolve) => {
    server.once("error", () => resolve(null));
    server.listen(port, "127.0.0.1", () => resolve(server));
  });
}
