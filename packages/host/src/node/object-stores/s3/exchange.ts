import type http from "node:http";
import { type ByteRange, messageOf, ObjectStoreError, onAbort } from "@ottla/runtime";
import type { Connections } from "./connections.ts";

/** Of the body of an error, only so much is read. */
const MAX_ERROR_BYTES = 64 * 1024;
/** A response makes progress with each this many bytes, so that a server that sends a byte now and then counts as silent. */
export const PROGRESS_BYTES = 4096;
/** A body is written in pieces of about this size, because Node.js reports only the end of a write. */
const WRITE_BYTES = 512 * 1024;

export interface HttpRequest {
  readonly method: string;
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: readonly Uint8Array[] | null;
  /** The response has only these bytes, also if the server sends the whole object. */
  readonly range: ByteRange | null;
  /** A successful response with a larger body is an error. */
  readonly maxBytes: number;
  /** Called after each step of connecting, and when bytes have been written or have arrived. */
  readonly onProgress: () => void;
}

/** A successful response has ended before its body was complete. */
export class BrokenBodyError extends Error {
  override readonly name = "BrokenBodyError";
  /** The beginning of the requested bytes. */
  readonly received: Buffer;

  constructor(cause: unknown, received: Buffer) {
    super(messageOf(cause), { cause });
    this.received = received;
  }
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: Buffer;
}

/** Sends one request and reads its response. It follows no redirects.
 * @throws BrokenBodyError, also for an abort during the body; otherwise the signal's reason, or the error of the connection */
export function exchange(request: HttpRequest, connections: Connections, signal: AbortSignal): Promise<HttpResponse> {
  const { method, url, body, range, onProgress } = request;
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const headers = { ...request.headers };
    if (body !== null) headers["content-length"] = String(sizeOf(body));
    if (range !== null) headers["range"] = `bytes=${range.position}-${range.position + range.length - 1}`;
    const outgoing = connections.request(method, url, headers);
    let received: (() => Buffer) | null = null;
    const fail = (error: unknown): void => {
      removeAbortListener();
      reject(received === null || error instanceof ObjectStoreError ? error : new BrokenBodyError(error, received()));
      outgoing.destroy();
    };
    const removeAbortListener = onAbort(signal, () => fail(signal.reason));
    outgoing.on("error", fail);
    outgoing.on("socket", (socket) => {
      onProgress();
      if (!outgoing.reusedSocket) socket.once("connect", onProgress).once("secureConnect", onProgress);
    });
    outgoing.on("response", (incoming) => {
      onProgress();
      readBody(incoming, request, (soFar) => (received = soFar)).then((bytes) => {
        removeAbortListener();
        resolve({ status: incoming.statusCode ?? 0, headers: incoming.headers, body: bytes });
        // A server may refuse an upload before it has read it.
        if (!incoming.readableEnded || !outgoing.writableFinished) outgoing.destroy();
      }, fail);
    });
    writeBody(outgoing, piecesOf(body ?? []), onProgress);
  });
}

export function sizeOf(parts: readonly Uint8Array[]): number {
  return parts.reduce((sum, part) => sum + part.length, 0);
}

function* piecesOf(parts: readonly Uint8Array[]): Generator<Uint8Array, undefined> {
  for (const part of parts) for (let at = 0; at < part.length; at += WRITE_BYTES) yield part.subarray(at, at + WRITE_BYTES);
}

function writeBody(outgoing: http.ClientRequest, pieces: Generator<Uint8Array, undefined>, onProgress: () => void): void {
  let bytes = 0;
  for (let piece = pieces.next().value; piece !== undefined; piece = pieces.next().value) {
    bytes += piece.length;
    if (bytes >= WRITE_BYTES) {
      outgoing.write(piece, (error) => {
        if (error) return;
        onProgress();
        writeBody(outgoing, pieces, onProgress);
      });
      return;
    }
    outgoing.write(piece);
  }
  outgoing.end();
}

/** @param onBegun called for a successful response, with a function that returns the bytes so far */
function readBody(
  incoming: http.IncomingMessage,
  { range, maxBytes, onProgress }: HttpRequest,
  onBegun: (soFar: () => Buffer) => void,
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    incoming.on("error", reject);
    const { statusCode: status = 0, headers } = incoming;
    const isSuccess = status >= 200 && status < 300;
    if (status === 206 && headers["content-range"]?.startsWith(`bytes ${range?.position}-`) !== true)
      throw new ObjectStoreError("unavailable", "the server sent another range than the one requested");
    let skipBytes = status === 200 ? (range?.position ?? 0) : 0;
    const wantedBytes = isSuccess ? (range?.length ?? Infinity) : MAX_ERROR_BYTES;
    const tooLarge = (): Error => new ObjectStoreError("refused", `the response is larger than the limit of ${maxBytes} bytes`);
    const announcedBytes = Math.min(wantedBytes, Math.max(0, Number(headers["content-length"] ?? 0) - skipBytes));
    if (isSuccess && announcedBytes > maxBytes) throw tooLarge();

    let bytes = Buffer.allocUnsafeSlow(announcedBytes);
    let filled = 0;
    let unreportedBytes = 0;
    if (isSuccess) onBegun(() => bytes.subarray(0, filled));
    incoming.on("data", (chunk: Buffer) => {
      unreportedBytes += chunk.length;
      if (unreportedBytes >= PROGRESS_BYTES) {
        unreportedBytes = 0;
        onProgress();
      }
      const from = Math.min(skipBytes, chunk.length);
      skipBytes -= from;
      const count = Math.min(chunk.length - from, wantedBytes - filled);
      if (isSuccess && filled + count > maxBytes) return reject(tooLarge());
      if (filled + count > bytes.length) bytes = Buffer.concat([bytes.subarray(0, filled)], Math.min(wantedBytes, 2 * (filled + count)));
      filled += chunk.copy(bytes, filled, from, from + count);
      if (from + count < chunk.length) resolve(bytes.subarray(0, filled));
    });
    incoming.on("end", () => resolve(bytes.subarray(0, filled)));
  });
}
