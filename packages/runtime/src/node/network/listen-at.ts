import net from "node:net";
import type { Address } from "../../network.ts";

/** The hosts for which the IPv6 loopback address is served too: `localhost` resolves to ::1 first on macOS and on many Linux machines. */
const IPV4_LOOPBACK = new Set(["127.0.0.1", "localhost"]);
/** How many ports are tried when the system picks one at 127.0.0.1 that another process already uses at ::1. */
const ATTEMPTS = 20;

export interface Listening {
  readonly port: number;
  /** Stops accepting; resolves once every connection has ended. */
  close(): Promise<void>;
}

/**
 * Makes a server listen. At 127.0.0.1 or localhost it accepts connections at ::1 on the same port too, if the machine has IPv6 and the port
 * is free there.
 * @param options the options with which the server was created
 * @throws the error of the operating system
 */
export async function listenAt(server: net.Server, { host, port: wanted }: Address, options: net.ServerOpts = {}): Promise<Listening> {
  const ipv4Loopback = IPV4_LOOPBACK.has(host);
  for (let attempt = 1; ; attempt++) {
    const port = await listen(server, { host: ipv4Loopback ? "127.0.0.1" : host, port: wanted });
    if (!ipv4Loopback) return { port, close: () => close(server) };
    const ipv6Server = net.createServer(options, (socket) => server.emit("connection", socket));
    if (server.maxConnections !== undefined) ipv6Server.maxConnections = server.maxConnections;
    const failed = await listen(ipv6Server, { host: "::1", port }).then(
      () => null,
      (error: NodeJS.ErrnoException) => error,
    );
    if (failed === null) return { port, close: async () => void (await Promise.all([close(server), close(ipv6Server)])) };
    // ::1 is not available. Another port is tried only if the system picked this one and it is in use at ::1; otherwise IPv4 alone is
    // served.
    if (wanted !== 0 || failed.code !== "EADDRINUSE" || attempt === ATTEMPTS) return { port, close: () => close(server) };
    await close(server);
  }
}

function listen(server: net.Server, { host, port }: Address): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen(port, host, () => {
      server.off("error", reject);
      // Accepting fails when the process has no file descriptors left. That connection is lost, and the server goes on listening.
      server.on("error", () => {});
      const bound = server.address();
      resolve(bound !== null && typeof bound === "object" ? bound.port : port);
    });
  });
}

function close(server: net.Server): Promise<void> {
  return new Promise((resolve) => server.close(() => resolve()));
}
