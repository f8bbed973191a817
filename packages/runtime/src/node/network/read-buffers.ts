/** Whether a socket can read directly into our buffers (`onread`). Bun and Deno imitate node:net, but not that part of it. */
export const canReadIntoBuffers: boolean = process.versions["bun"] === undefined && process.versions["deno"] === undefined;

/**
 * A read buffer that all connections share, except while they receive a large message. That is safe because its content is copied in the
 * read callback.
 */
export const scratch: Uint8Array = new Uint8Array(Buffer.allocUnsafeSlow(65_536).buffer);
