import type net from "node:net";

/** The private fields of a socket's handle that are read here. The handle of a TLS socket has that of its TCP connection as `_parent`. */
interface Handle {
  readonly _parent?: Handle | null;
  readonly bytesWritten?: number;
  readonly writeQueueSize?: number;
}

/**
 * How many bytes the operating system has taken from a socket. `bytesWritten` counts a write as soon as it is queued, and so does not show
 * whether a large write advances. Only the private handle does. Bun and Deno lack its fields, so there only whole writes count.
 */
export function bytesTakenBySystem(socket: net.Socket): number {
  const { bytesWritten, writeQueueSize } = handleOf(socket);
  if (bytesWritten === undefined || writeQueueSize === undefined) return socket.bytesWritten - socket.writableLength;
  return bytesWritten - writeQueueSize;
}

/** Whether a write waits because the send buffer of the operating system is full. */
export function hasBlockedWrite(socket: net.Socket): boolean {
  return (handleOf(socket).writeQueueSize ?? 0) > 0;
}

function handleOf(socket: net.Socket): Handle {
  const handle: Handle | null | undefined = Reflect.get(socket, "_handle");
  return handle?.["_parent"] ?? handle ?? {};
}
