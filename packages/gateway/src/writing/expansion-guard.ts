import type { IncomingMessage } from "node:http";
import type { OutgoingRecord } from "@ottla/client";
import { InputError, type InputGuard, type InputRecord, sizeOf } from "@ottla/records";
import type { ConnectedClient } from "../callers.ts";
import type { BodyMemory } from "../http/body-budget.ts";

/**
 * A body may expand to this size, plus MAX_EXPANSION times its own. One pass of gzip never expands that much; Brotli, and gzip within gzip,
 * can.
 */
const FREE_EXPANSION_BYTES = 16 << 20;
const MAX_EXPANSION = 1100;
/** The records get this many more bytes for each byte of text, so that a table with ordinary column names passes however it compresses. */
const RECORD_BYTES_PER_TEXT_BYTE = 100;

/** Limits what one request may cost, first as decompressed text and then as records. */
export class ExpansionGuard implements InputGuard {
  readonly maxRecordBytes: number;
  readonly #memory: BodyMemory;
  #receivedBytes = 0;
  #textBytes = 0;

  /** Create it in the turn in which reading begins, so that it sees every byte arrive. */
  constructor(request: IncomingMessage, { bodyMemory, maxMessageBytes }: ConnectedClient) {
    // Escapes, base64 and indentation make the text of a record longer than the record.
    this.maxRecordBytes = 2 * maxMessageBytes;
    this.#memory = bodyMemory;
    request.on("data", (chunk: Buffer) => (this.#receivedBytes += chunk.length));
  }

  admit(totalBytes: number, heldBytes: number): void {
    if (totalBytes > this.#maxTextBytes)
      throw new InputError(
        `The request expands from ${this.#receivedBytes} to more than ${totalBytes} bytes, but may grow only ${MAX_EXPANSION} times; compress it once, with gzip`,
      );
    this.#textBytes = totalBytes;
    this.#memory.reserve(heldBytes);
  }

  /** Returns a function to call with each record. It throws InputError once the records together are too large for the body. */
  recordCounter(): (record: OutgoingRecord) => void {
    let recordBytes = 0;
    return (record) => {
      recordBytes += sizeOf(record);
      const maxBytes = this.#maxTextBytes + RECORD_BYTES_PER_TEXT_BYTE * this.#textBytes;
      if (recordBytes > maxBytes)
        throw new InputError(
          `The request expands from ${this.#receivedBytes} bytes to more than the ${maxBytes} bytes of records that it may have; each record repeats the column names, the headers in the URL and the defaults of its schema, so shorten them, or send fewer records at a time`,
        );
    };
  }

  /** Counts records on their way to an encoder, which may make them smaller but has to parse them first. */
  async *counted(inputs: AsyncIterable<InputRecord>): AsyncIterable<InputRecord> {
    const count = this.recordCounter();
    for await (const input of inputs) {
      count(input.record);
      yield input;
    }
  }

  get #maxTextBytes(): number {
    return FREE_EXPANSION_BYTES + MAX_EXPANSION * this.#receivedBytes;
  }
}
