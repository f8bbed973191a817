import { connect, createServer, type Server, type Socket } from "node:net";
import { LateWay } from "./late-way.ts";
import { hubHost, type Network } from "./network.ts";

interface Connection {
  readonly dialled: Socket;
  readonly accepted: Socket;
  readonly ways: readonly LateWay[];
}

/**
 * The long way round between one node and others: their connections can be delayed, stalled, torn off and reset while both ends are well.
 */
export class Detour implements AsyncDisposable {
  readonly #network: Network;
  readonly #nodeId: number;
  readonly #delayMs: () => number;
  readonly #servers = new Map<number, Server>();
  readonly #connections = new Set<Connection>();

  private constructor(network: Network, nodeId: number, delayMs: () => number) {
    this.#network = network;
    this.#nodeId = nodeId;
    this.#delayMs = delayMs;
  }

  /** Until it is disposed of, all traffic between the node listener of this node and those of the others takes it.
   * @param delayMs drawn anew for every piece of every connection */
  static async around(network: Network, nodeId: number, others: readonly number[], delayMs: () => number): Promise<Detour> {
    const detour = new Detour(network, nodeId, delayMs);
    try {
      const ports = new Map<number, number>();
      for (const target of [nodeId, ...others]) ports.set(target, await detour.#listen(target));
      await network.divert(nodeId, ports);
      return detour;
    } catch (error) {
      await detour[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Nothing passes on the connections that there are, until what is returned is called; those that come meanwhile are free.
   * @returns what gives the held bytes to their receivers, and says how many they are */
  stall(): () => number {
    const ways = [...this.#connections].flatMap((connection) => connection.ways);
    for (const way of ways) way.stall();
    return () => {
      const bytes = ways.reduce((sum, { heldBytes }) => sum + heldBytes, 0);
      for (const way of ways) way.flow();
      return bytes;
    };
  }

  /** One end of every connection hears that it broke; what it has sent is still on its way to the other. */
  tearOff(end: "dialled" | "accepted"): void {
    for (const connection of this.#connections) reset(connection[end]);
  }

  /** Both ends hear of it, and what was on its way is lost. */
  reset(): void {
    for (const { dialled, accepted } of this.#connections) {
      reset(dialled);
      reset(accepted);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#network.undivert(this.#nodeId, [...this.#servers.keys()]);
    const closed = [...this.#servers.values()].map((server) => new Promise((resolve) => server.close(resolve)));
    this.reset();
    await Promise.all(closed);
  }

  async #listen(target: number): Promise<number> {
    const server = createServer((dialled) => this.#join(dialled, connect(this.#network.nodeListener(target))));
    this.#servers.set(target, server);
    await new Promise<void>((resolve, reject) => server.once("error", reject).listen(0, hubHost, resolve));
    const address = server.address();
    if (address === null || typeof address === "string") throw new Error(`The detour to node ${target} has no port`);
    return address.port;
  }

  #join(dialled: Socket, accepted: Socket): void {
    const ways = [new LateWay(dialled, accepted, this.#delayMs), new LateWay(accepted, dialled, this.#delayMs)];
    const connection = { dialled, accepted, ways };
    this.#connections.add(connection);
    for (const socket of [dialled, accepted]) {
      socket.setNoDelay(true);
      // The close that follows says all there is to say.
      socket.on("error", () => {});
      socket.once("close", () => {
        if (dialled.destroyed && accepted.destroyed) this.#connections.delete(connection);
      });
    }
  }
}

/** One that is not through yet, or has ended already, cannot be reset: it is closed instead. */
function reset(socket: Socket): void {
  if (socket.connecting || socket.writableEnded) socket.destroy();
  else socket.resetAndDestroy();
}
