import { Fifo } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import type { BlobReader } from "./blobs.ts";

export interface DownloadedExtent {
  readonly extent: pb.Extent;
  readonly bytes: Uint8Array;
}

/** Downloads extents in advance, while the caller is still handling earlier extents. All callers share one memory limit. */
export class Downloads {
  #freeBytes: number;
  /** Each request counts as at least this many bytes of the memory limit, which bounds the number of requests in flight. */
  readonly #minCost: number;
  readonly #waiting = new Fifo<() => void>();

  constructor({ maxBytes = 96 << 20, maxRequests = 128 } = {}) {
    this.#freeBytes = maxBytes;
    this.#minCost = maxBytes / maxRequests;
  }

  /** Yields the extents in order. Each counts toward the memory limit until the caller asks for the next. */
  async *inOrder(read: BlobReader, extents: AsyncIterable<pb.Extent>): AsyncGenerator<DownloadedExtent, void, undefined> {
    const ahead: { readonly extent: pb.Extent; readonly bytes: Promise<Uint8Array> }[] = [];
    try {
      for await (const extent of extents) {
        // A caller waits for memory only after it has released all its own extents, so callers cannot deadlock.
        while (ahead.length > 0 && this.#freeBytes <= 0) yield* this.#handOver(ahead);
        while (this.#freeBytes <= 0) await new Promise<void>((resolve) => this.#waiting.push(resolve));
        this.#freeBytes -= Math.max(this.#minCost, extent.sizeBytes);
        const bytes = read(extent.blob);
        // The error is thrown when it is this extent's turn.
        bytes.catch(() => {});
        ahead.push({ extent, bytes });
      }
      while (ahead.length > 0) yield* this.#handOver(ahead);
    } finally {
      for (const { extent } of ahead) this.#release(extent);
    }
  }

  async *#handOver(ahead: { readonly extent: pb.Extent; readonly bytes: Promise<Uint8Array> }[]): AsyncGenerator<DownloadedExtent> {
    const next = ahead.shift();
    if (next === undefined) return;
    try {
      yield { extent: next.extent, bytes: await next.bytes };
    } finally {
      this.#release(next.extent);
    }
  }

  #release(extent: pb.Extent): void {
    this.#freeBytes += Math.max(this.#minCost, extent.sizeBytes);
    for (let wake = this.#waiting.shift(); wake !== undefined; wake = this.#waiting.shift()) wake();
  }
}
