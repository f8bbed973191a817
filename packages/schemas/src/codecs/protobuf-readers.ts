// The bytes of a Protobuf message do not say which message they are. Only the indexes do, and only in the schema of the record's writer.

import { ValueError } from "../formats/errors.ts";
import { load } from "../formats/protobuf/load.ts";
import { messageAt } from "../formats/protobuf/messages.ts";
import type { MessageIndexes } from "../formats/schema.ts";
import type { PayloadReader, RecordReader, ValueFormat } from "./value-format.ts";
import { readMessageIndexes } from "./wire-format.ts";

/** A message that a codec reads. */
export interface ReadableMessage<T> {
  /** The full name. */
  readonly name: string;
  /** Its position in the codec's own file. */
  readonly indexes: MessageIndexes;
  readonly read: PayloadReader<T>;
}

type Readers<T> = Pick<ValueFormat<T, never>, "readerFor" | "readWithoutWriter">;

const UNCHECKED = "If the topic has no other message than the codec's, give protobuf() the option checkMessage: false";

/** Readers that reject the records of all other messages. */
export function checkingReaders<T>(messages: readonly ReadableMessage<T>[]): Readers<T> {
  const expected = `this codec reads ${messages.map(({ name }) => name).join(", ")}`;
  const at = (indexes: MessageIndexes): ReadableMessage<T>[] => messages.filter((message) => message.indexes.join() === indexes.join());
  return {
    readerFor(writer) {
      const { file } = load(writer);
      return recordReader(
        (indexes) => messageAt(file, indexes) !== undefined,
        (indexes) => {
          const written = messageAt(file, indexes)?.typeName;
          if (written === undefined) throw new ValueError(`The record's schema has no message at the indexes [${indexes.join(", ")}]`);
          const message = messages.find(({ name }) => name === written);
          if (message !== undefined) return message.read;
          throw new ValueError(
            `The record is the message ${written}, and ${expected}. Read several messages with protobufUnion(). ${UNCHECKED}`,
          );
        },
      );
    },
    readWithoutWriter: recordReader(
      (indexes) => at(indexes).length > 0,
      (indexes) => {
        const [message, other] = at(indexes);
        if (message !== undefined && other === undefined) return message.read;
        throw new ValueError(
          `The record is the message at the indexes [${indexes.join(", ")}] of its schema, and ${expected}. Give the client the option schemaRegistry, so that messages are compared by name. ${UNCHECKED}`,
        );
      },
    ),
  };
}

/** Readers that take every record for this message. */
export function trustingReaders<T>({ indexes, read }: ReadableMessage<T>): Readers<T> {
  return {
    readerFor: null,
    readWithoutWriter: recordReader(
      (found) => found.join() === indexes.join(),
      () => read,
    ),
  };
}

function recordReader<T>(
  isMessage: (indexes: MessageIndexes) => boolean,
  readerAt: (indexes: MessageIndexes) => PayloadReader<T>,
): RecordReader<T> {
  let readFirst: PayloadReader<T> | undefined;
  return (bytes, label, idEnd) => {
    if (label[idEnd] === 0) return (readFirst ??= readerAt([0]))(bytes, label === bytes ? idEnd + 1 : 0);
    const { indexes, end } = readMessageIndexes(label, idEnd, isMessage);
    return readerAt(indexes)(bytes, label === bytes ? end : 0);
  };
}
