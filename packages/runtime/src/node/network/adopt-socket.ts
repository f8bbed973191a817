import { strict as assert } from "node:assert";
import net from "node:net";

/**
 * Turns an accepted connection into a socket that reads into buffers of the caller (`onread`). Node.js offers that option only for
 * connections it dials, so this function moves the private `_handle` of the socket to a new socket.
 */
export function adoptSocket(
  accepted: net.Socket,
  onread: { readonly buffer: () => Uint8Array; readonly callback: (bytes: number, into: Uint8Array) => boolean },
): net.Socket {
  const handle: unknown = Reflect.get(accepted, "_handle");
  assert(handle !== null && typeof handle === "object", "This version of Node.js is not supported: its sockets have no `_handle` property");
  Reflect.set(accepted, "_handle", null);
  // The server now counts the connection as closed. FramedListener enforces the limit of connections itself.
  accepted.destroy();
  return new net.Socket({ handle, onread } as net.SocketConstructorOpts);
}
