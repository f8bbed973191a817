// Turns text, JSON and CSV into Kafka records and back, and finds the offsets between which to read. The command line and the HTTP gateway
// share this code.

export { worded, type Wording } from "./advice.ts";
export { checkedDelimiter } from "./csv-layout.ts";
export {
  type CapturedSchema,
  type DecodedRecord,
  type RecordPart,
  schemaIdHeaders,
  type SchemaLabel,
  seemsEncoded,
} from "./decoded-record.ts";
export { type Encoding, encodingOf, type EncodingOptions } from "./encoding.ts";
export { findEndOffsets, EndOffsetTracker, type Isolation, offsetsAt, type ReadEnds } from "./end-offsets.ts";
export { InputError, JsonSyntaxError, UsageError } from "./errors.ts";
export { unescape } from "./escapes.ts";
export { compileFilter, type Filter } from "./filter/filter.ts";
export { findTopic } from "./find-topic.ts";
export { GrowingBuffer } from "./growing-buffer.ts";
export { importRecords } from "./import-records.ts";
export { ageMsOf, guessPartitions, retentionMsOf } from "./import-target.ts";
export { InFlight } from "./in-flight.ts";
export { type InputFormat, type InputGuard, type InputRecord, inputRecords } from "./input.ts";
export { inputFormatOf, inputFormats, type InputOptions, rejectWithoutEffect } from "./input-options.ts";
export { inOneLine, jsonMember, jsonParts, jsonString, type JsonType, jsonTypeOf, splitJson } from "./json-parts.ts";
export { isJson, JsonChecker } from "./json-syntax.ts";
export { LineRanges } from "./line-ranges.ts";
export { csvFormat, type RecordFormat, recordFormat } from "./output.ts";
export { parsePosition, type Position } from "./position.ts";
export { findSentBack } from "./send-back/memory.ts";
export { sendBack, type SendBackOptions, type SentBack } from "./send-back/send-back.ts";
export { isRereadable, throwIfStdinIsDirectory, type Source, type SourceBytes, STANDARD_INPUT } from "./source.ts";
export { findStartOffsets } from "./start-offsets.ts";
export { recordCheckOf } from "./record-check.ts";
export { RecordDecoder } from "./record-decoder.ts";
export { type LoadEncoder, RecordEncoder } from "./record-encoder.ts";
export { recordJson, recordJsonPieces } from "./record-json.ts";
export { sizeOf } from "./record-size.ts";
export { UnsentLines } from "./unsent-lines.ts";
