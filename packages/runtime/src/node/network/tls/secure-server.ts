import type net from "node:net";
import type { ListenTls, PeerCertificate } from "../../../network.ts";
import { HANDSHAKE_LIMITS, Handshakes } from "./handshakes.ts";

export interface SecuredServer {
  /** Null for a client without a certificate. */
  certificateOf(socket: net.Socket): PeerCertificate | null;
  close(): void;
}

/** Adds TLS to a plaintext server, such as one of node:http. Call it before the server listens.
 * @returns a handle that must be closed together with the server */
export function secureServer(server: net.Server, tls: ListenTls, protocol: "http/1.1"): SecuredServer {
  const { maxConnections } = server;
  // The server's own listeners get a socket only after its TLS handshake.
  const connectionListeners = server.listeners("connection");
  const certificates = new WeakMap<net.Socket, PeerCertificate>();
  let open = 0;
  const handshakes = new Handshakes(tls, protocol, (socket, certificate) => {
    if (open >= maxConnections) return void socket.destroy();
    open++;
    if (certificate !== null) certificates.set(socket, certificate);
    socket.once("close", () => open--);
    for (const listener of connectionListeners) listener.call(server, socket);
  });
  server.removeAllListeners("connection");
  server.on("connection", (socket) => handshakes.begin(socket));
  // Node.js also counts the connections that are still in their handshake. The original limit is enforced above, after the handshake.
  server.maxConnections = maxConnections + HANDSHAKE_LIMITS.maxInProgress;
  return { certificateOf: (socket) => certificates.get(socket) ?? null, close: () => handshakes.close() };
}
