import { LargeMessageReader, Reader } from "./reader.ts";
import { Writer } from "./writer.ts";

/** The code that reads and writes one type of message. It is generated from the .proto files. */
export interface MessageCodec<T> {
  /** Creates a message with default values and new lists. */
  empty(): T;
  /** Reads all fields of a message into `into`. */
  read(reader: Reader, into: T): void;
  /** Writes the fields from the last to the first, because the writer fills its buffer backwards. */
  write(writer: Writer, message: T): void;
}

export interface MessageType<T> extends MessageCodec<T> {
  /** @throws ProtocolError INVALID_REQUEST when a number does not fit its field */
  encode(message: T): Uint8Array;
  /**
   * Decodes a message. Fields of type bytes are views into `bytes`. Unknown fields are skipped. If a field occurs twice, the last one is
   * used.
   * @throws ProtocolError INVALID_REQUEST, which names the message and the field, when the bytes are invalid
   */
  decode(bytes: Uint8Array): T;
  /** Like {@link decode}, for a stored message: its own lists may have `maxItems` items, and each nested message as many as a request. */
  decodeLarge(bytes: Uint8Array, maxItems: number): T;
  /** Creates a message from the given fields. Others have their defaults: 0, "", false, no bytes, no items, undefined. */
  create(partial?: Partial<T>): T;
}

/** The default value of fields of type bytes. */
export const NO_BYTES: Uint8Array = new Uint8Array(0);

// All messages share one writer, because encoding is synchronous.
const writer = new Writer();

export function messageType<T extends object>(codec: MessageCodec<T>): MessageType<T> {
  return {
    ...codec,
    encode(message) {
      try {
        codec.write(writer, message);
        return writer.finish();
      } finally {
        writer.reset();
      }
    },
    decode(bytes) {
      const message = codec.empty();
      codec.read(new Reader(bytes), message);
      return message;
    },
    decodeLarge(bytes, maxItems) {
      const message = codec.empty();
      codec.read(new LargeMessageReader(bytes, maxItems), message);
      return message;
    },
    create: (partial) => Object.assign(codec.empty(), partial),
  };
}
