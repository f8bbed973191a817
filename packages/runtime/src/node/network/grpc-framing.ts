// Joins and writes large gRPC messages in reused buffers, and finds the HTTP/2 stream of a call. grpc-js has no API for that, so this uses
// private fields of its calls. Its version is pinned, and grpc-framing.test.ts fails if they change.
import { strict as assert } from "node:assert";
import type { Http2Stream, ServerHttp2Stream } from "node:http2";
import type { MessageParts } from "./message-parts.ts";
import { canReadIntoBuffers } from "./read-buffers.ts";
import { isReusedSize, releaseBuffer, takeBuffer } from "./reused-buffers.ts";

/** A flag for compression, and the length of the message. */
export const PREFIX_BYTES = 5;
/** The `readState` of grpc-js's decoder between two messages. */
const BETWEEN_MESSAGES = 0;

/** The fields of a server's call that are used here. A client's call has the decoder too, three levels down. */
interface CallFields {
  readonly stream: ServerHttp2Stream;
  decoder: { readonly readState: number; readonly maxReadMessageLength: number } | MessageJoiner;
}

interface DialledCallFields {
  readonly child?: { readonly underlyingCalls?: readonly { readonly call: { readonly child: object | null } }[] };
}

export function joinInReusedBuffers(call: object): void {
  const fields = call as CallFields;
  const { decoder } = fields;
  assert(decoder !== undefined && "readState" in decoder, "This version of grpc-js is not supported: its calls have no `decoder`");
  if (decoder.readState === BETWEEN_MESSAGES) fields.decoder = new MessageJoiner(decoder.maxReadMessageLength);
}

/** Call this when the response headers arrive: the call has no stream before. */
export function joinDialledInReusedBuffers(call: object): void {
  joinInReusedBuffers(innermostCall(call));
}

function innermostCall(call: object): object {
  return (call as DialledCallFields).child?.underlyingCalls?.at(-1)?.call.child ?? {};
}

export function acceptedHttp2Stream(call: object): Http2Stream {
  return (call as CallFields).stream;
}

/** Call this when the response headers arrive. */
export function dialledHttp2Stream(call: object): Http2Stream {
  const { http2Stream } = innermostCall(call) as { readonly http2Stream?: Http2Stream };
  assert(http2Stream !== undefined, "This version of grpc-js is not supported: its calls have no `http2Stream`");
  return http2Stream;
}

/** Writes a large message to the HTTP/2 stream of a server's call.
 * @returns false if it is left to grpc-js, which also handles a call that has not begun or has ended */
export function tryWriteFromReusedBuffer(call: object, message: MessageParts, written: () => void): boolean {
  const { stream } = call as CallFields;
  // Only Node.js is known to report a write when the socket is done with its memory.
  if (!isReusedSize(PREFIX_BYTES + message.length) || !canReadIntoBuffers || !stream.headersSent || !isOpen(stream)) return false;
  const bytes = takeBuffer(PREFIX_BYTES + message.length);
  bytes[0] = 0;
  new DataView(bytes.buffer).setUint32(1, message.length);
  message.copy(bytes, PREFIX_BYTES);
  stream.write(bytes, (error) => {
    if (error) return;
    // A stream that is closed cancels its writes, although the socket may still be sending a part of them.
    if (isOpen(stream)) releaseBuffer(bytes);
    written();
  });
  return true;
}

function isOpen(stream: Http2Stream): boolean {
  return !stream.destroyed && !stream.closed;
}

/** Takes the place of grpc-js's decoder. Memory is taken only for a complete message, so that a length alone costs none. */
export class MessageJoiner {
  readonly #maxBytes: number;
  /** What has arrived of the next message, with its prefix. */
  #parts: Buffer[] = [];
  #received = 0;
  /** The size of that message with its prefix; 0 until the prefix is complete. */
  #size = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** @returns the messages that `data` completes, with their prefixes
   * @throws Error for a message above the limit, in the words of grpc-js */
  write(data: Buffer): Buffer[] {
    const messages: Buffer[] = [];
    for (let at = 0; at < data.length;) {
      const part = data.subarray(at, at + (this.#size || PREFIX_BYTES) - this.#received);
      this.#parts.push(part);
      this.#received += part.length;
      at += part.length;
      if (this.#size === 0 && this.#received === PREFIX_BYTES) this.#size = PREFIX_BYTES + this.#readLength();
      if (this.#received === this.#size) messages.push(this.#join());
    }
    return messages;
  }

  #readLength(): number {
    const [first] = this.#parts;
    const length = (first?.length === PREFIX_BYTES ? first : Buffer.concat(this.#parts)).readUInt32BE(1);
    if (length > this.#maxBytes) throw new Error(`Received message larger than max (${length} vs ${this.#maxBytes})`);
    return length;
  }

  #join(): Buffer {
    const size = this.#size;
    const message = isReusedSize(size) ? Buffer.from(takeBuffer(size).buffer, 0, size) : Buffer.allocUnsafe(size);
    let at = 0;
    for (const part of this.#parts) at += part.copy(message, at);
    this.#parts = [];
    this.#received = this.#size = 0;
    return message;
  }
}
