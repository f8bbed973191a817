// The bytes of a Protobuf message do not say which message they are. Only the indexes do, and only in the schema of the record's writer.

import type { DescFile } from "@bufbuild/protobuf";
import { errorLogger } from "@ottla/runtime";
import { ValueError } from "../formats/errors.ts";
import { load } from "../formats/protobuf/load.ts";
import { messageAt } from "../formats/protobuf/messages.ts";
import type { MessageIndexes, SchemaSource } from "../formats/schema.ts";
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

type Readers<T> = Pick<ValueFormat<T, never>, "readerFor" | "readWithoutWriter" | "fallback">;

const UNCHECKED = "If the topic has no other message than the codec's, give protobuf() the option checkMessage: false";
const BY_NAME = "Give the client the option schemaRegistry, so that messages are compared by name";

/** Readers that reject the records of all other messages, and read with a warning where nothing tells which message a record is.
 * @param file the codec's own */
export function checkingReaders<T>(message: ReadableMessage<T>, file: DescFile): Readers<T> {
  const warn = onceWarner();
  const trusting = trustingReader(message);
  return {
    readerFor: (writer) => readerByName([message], writer),
    readWithoutWriter: recordReader(
      (indexes) => isAt(message, indexes),
      (indexes) => {
        // Where the codec's own file has no message, the writer has another file, in which the position says nothing.
        if (!isAt(message, indexes) && messageAt(file, indexes) !== undefined) throw positionError([message], indexes);
        warn(() => withoutRegistry([message]));
        return message.read;
      },
    ),
    fallback: {
      advice: UNCHECKED,
      substitute(why) {
        warn(() => `${why}. Such records are read as ${message.name}, although they may be other messages. ${UNCHECKED}`);
        return trusting;
      },
    },
  };
}

/** Readers that choose among several messages, and reject a record if they cannot. */
export function choosingReaders<T>(messages: readonly ReadableMessage<T>[]): Readers<T> {
  const warn = onceWarner();
  return {
    readerFor: (writer) => readerByName(messages, writer),
    readWithoutWriter: recordReader(
      (indexes) => messages.some((message) => isAt(message, indexes)),
      (indexes) => {
        const [message, other] = messages.filter((each) => isAt(each, indexes));
        if (message === undefined || other !== undefined) throw positionError(messages, indexes);
        warn(() => withoutRegistry(messages));
        return message.read;
      },
    ),
    fallback: undefined,
  };
}

/** Readers that take every record for this message. */
export function trustingReaders<T>(message: ReadableMessage<T>): Readers<T> {
  return { readerFor: null, readWithoutWriter: trustingReader(message) };
}

function trustingReader<T>(message: ReadableMessage<T>): RecordReader<T> {
  return recordReader(
    (indexes) => isAt(message, indexes),
    () => message.read,
  );
}

function readerByName<T>(messages: readonly ReadableMessage<T>[], writer: SchemaSource): RecordReader<T> {
  const { file } = load(writer);
  return recordReader(
    (indexes) => messageAt(file, indexes) !== undefined,
    (indexes) => {
      const written = messageAt(file, indexes)?.typeName;
      if (written === undefined)
        throw new ValueError(`The record's schema has no message at the indexes [${indexes.join(", ")}]. ${UNCHECKED}`);
      const message = messages.find(({ name }) => name === written);
      if (message !== undefined) return message.read;
      throw new ValueError(
        `The record is the message ${written}, and this codec reads ${namesOf(messages)}. Read several messages with protobufUnion(). ${UNCHECKED}`,
      );
    },
  );
}

function positionError(messages: readonly ReadableMessage<unknown>[], indexes: MessageIndexes): ValueError {
  return new ValueError(
    `The record is the message at the indexes [${indexes.join(", ")}] of its schema, and this codec reads ${namesOf(messages)}. ${BY_NAME}. ${UNCHECKED}`,
  );
}

function withoutRegistry(messages: readonly ReadableMessage<unknown>[]): string {
  return `Without a registry, a message of another .proto file is read as if it were ${namesOf(messages)}. ${BY_NAME}. ${UNCHECKED}`;
}

function namesOf(messages: readonly ReadableMessage<unknown>[]): string {
  return messages.map(({ name }) => name).join(", ");
}

function isAt(message: ReadableMessage<unknown>, indexes: MessageIndexes): boolean {
  return message.indexes.join() === indexes.join();
}

/** The text is a function because a warner is called for many records. */
function onceWarner(): (text: () => string) => void {
  let hasWarned = false;
  return (text) => {
    if (!hasWarned) errorLogger.error({}, text());
    hasWarned = true;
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
