import type http from "node:http";
import { type ByteRange, ObjectStoreError, onAbort } from "@ottla/runtime";
import type { Connections } from "./connections.ts";

/** Of the body of an error, only so much is read. */
const MAX_ERROR_BYTES = 64 * 1024;

export interface HttpRequest {
  readonly method: string;
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: readonly Uint8Array[] | null;
  /** The response has only these bytes, also if the server sends the whole object. */
  readonly range: ByteRange | null;
  /** A successful response with a larger body is an error. */
  readonly maxBytes: number;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: Buffer;
}

/** Sends one request and reads its response. It follows no redirects. */
export function exchange(request: HttpRequest, connections: Connections, signal: AbortSignal): Promise<HttpResponse> {
  const { method, url, body, range } = request;
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const headers = { ...request.headers };
    if (body !== null) headers["content-length"] = String(body.reduce((sum, part) => sum + part.length, 0));
    if (range !== null) headers["range"] = `bytes=${range.position}-${range.position + range.length - 1}`;
    const outgoing = connections.request(method, url, headers);
    const fail = (error: unknown): void => {
      removeAbortListener();
      reject(error);
      outgoing.destroy();
    };
    const removeAbortListener = onAbort(signal, () => fail(signal.reason));
    outgoing.on("error", fail);
    outgoing.on("response", (incoming) => {
      readBody(incoming, request).then((bytes) => {
        removeAbortListener();
        resolve({ status: incoming.statusCode ?? 0, headers: incoming.headers, body: bytes });
        // A server may refuse an upload before it has read it.
        if (!incoming.readableEnded || !outgoing.writableFinished) outgoing.destroy();
      }, fail);
    });
    for (const part of body ?? []) outgoing.write(part);
    outgoing.end();
  });
}

function readBody(incoming: http.IncomingMessage, { range, maxBytes }: HttpRequest): Promise<Buffer> {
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
    incoming.on("data", (chunk: Buffer) => {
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
