import { createSocket } from "node:dgram";
import { createServer } from "node:net";
import { PortBlock } from "../../packages/testbed/src/brokers/port-block.ts";

/**
 * The ports that this process has reserved and not yet used. It keeps every block until it ends, because a node may start again at any
 * time.
 */
let block: Promise<PortBlock> | undefined;

/** Finds a free port that no other test gets, also in another process, for a node that must keep its address when it is started again.
 * @param wanted returned if it is free */
export async function freePort(wanted?: number): Promise<number> {
  if (wanted !== undefined && (await isFree(wanted))) return wanted;
  for (;;) {
    const current = (block ??= PortBlock.take().then((taken) => taken.unref()));
    const port = await (await current).next().catch(() => null);
    if (port !== null) return port;
    // The block is used up. Another call may have replaced it already.
    if (block === current) block = undefined;
  }
}

/** Finds so many free ports, all different. */
export function freePorts(count: number): Promise<number[]> {
  return Promise.all(Array.from({ length: count }, () => freePort()));
}

/** Finds a first port for the three nodes of `ottla cluster start`: each has four listeners, and their ports are 100 apart. That is more
 * than a block holds, so they lie below all blocks. */
export async function freeBasePort(): Promise<number> {
  for (let port = 7_100; port < 7_200; port += 4) {
    const ports = [0, 100, 200].flatMap((node) => [0, 1, 2, 3].map((listener) => port + node + listener));
    if ((await claim(port)) && (await Promise.all(ports.map(isFree))).every(Boolean)) return port;
  }
  throw new Error("All base ports from 7100 to 7199 are in use: end the other test runs on this machine");
}

/** Keeps other tests from choosing a TCP port until this process ends: the UDP port of the same number serves as a lock.
 * @returns false if another test has claimed the port */
function claim(port: number): Promise<boolean> {
  const socket = createSocket("udp4").unref();
  return new Promise((resolve) => {
    socket.once("error", () => socket.close(() => resolve(false)));
    socket.bind(port, "127.0.0.1", () => resolve(true));
  });
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer();
  const listening = await new Promise<boolean>((resolve) => {
    server.once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => resolve(true));
  });
  if (listening) await new Promise((resolve) => server.close(resolve));
  return listening;
}
