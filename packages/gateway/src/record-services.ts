import { forwardAbort, NetworkError, type Session, splitBySize } from "@ottla/host";
import { type OutgoingRecord, SendAllError } from "@ottla/client";
import { limits, pb, ProtocolError, type RecordView, services } from "@ottla/protocol";
import type { Caller, ConnectedClient } from "./callers.ts";
import { failureOf, unexpectedFailure } from "./http/reply.ts";
import { readBatches, planRead } from "./reading/reading.ts";

/** Stays well below 4 MiB, the default message limit of gRPC clients. */
const MAX_MESSAGE_BYTES = 1 << 20;
/** An upper bound for the protobuf overhead of one record or header. */
const FIELD_BYTES = 64;

type Handler = (client: ConnectedClient, request: Uint8Array, session: Session, signal: AbortSignal) => Promise<void>;

const handlers: Readonly<Record<string, Handler>> = { [services.write]: write, [services.read]: read };

/** Answers one call of the gRPC service `ottla.v1.Records` (write or read records), and closes its session.
 * @param client the client of the cluster through which the gateway acts for the caller
 * @param closing aborts when the node stops
 * @throws unexpected errors, for the node's log; expected errors are only sent to the caller */
export async function answerRecordCall(session: Session, caller: Caller, client: ConnectedClient, closing: AbortSignal): Promise<void> {
  using _ = client; // releases the client when the call ends
  const disconnected = new AbortController();
  void session.closed.then((reason) => disconnected.abort(new NetworkError(reason)));
  const ended = new AbortController();
  using _disconnecting = forwardAbort(disconnected.signal, ended);
  using _closing = forwardAbort(closing, ended);
  using _caller = caller.endWithLogin?.(ended);
  try {
    // A call has a single request: its first frame.
    for await (const request of session.frames) {
      ended.signal.throwIfAborted();
      await handlers[session.service]?.(client, request, session, ended.signal);
      break;
    }
    session.close();
  } catch (error) {
    const failure = failureOf(error);
    const { error: code, message } = failure ?? unexpectedFailure;
    session.close({ code, message });
    // An error after the caller has disconnected is not worth logging.
    if (failure === null && !disconnected.signal.aborted) throw error;
  }
}

async function write(client: ConnectedClient, bytes: Uint8Array, session: Session, signal: AbortSignal): Promise<void> {
  const { topic, records } = pb.WriteRequest.decode(bytes);
  client.requirePermission("write", topic);
  checkItems(records);
  const places = await client.producerFor(topic).sendAll(topic, records.map(toProducerRecord), { signal }).catch(throwWithOutcomes);
  await session.send([pb.WriteResponse.encode({ places: places.map(({ partition, offset }) => ({ partition, offset })) })]);
}

async function read({ ottla, owner }: ConnectedClient, bytes: Uint8Array, session: Session, signal: AbortSignal): Promise<void> {
  const { topic, from, follow, partition, limit } = pb.ReadRequest.decode(bytes);
  const plan = await planRead(
    ottla,
    { owner, topic, from: from || "beginning", follow, partition, filter: { where: [] }, limit: limit === 0 ? Infinity : limit },
    signal,
  );
  // A failure to send surfaces with the next records.
  const tell = (missedTombstones: string): void => void session.send([encodeResponse({ missedTombstones })]).catch(() => {});
  if (plan.missedTombstones !== null) tell(plan.missedTombstones);
  let remaining = plan.limit;
  for await (const { records } of readBatches(ottla, plan, signal, tell)) {
    remaining -= records.length;
    // A batch can be large once decompressed.
    for (const part of splitBySize(records, MAX_MESSAGE_BYTES, bytesOf))
      await session.send([encodeResponse({ records: part.map(toRecordMessage) })]);
  }
  const { openTransaction } = plan;
  if (openTransaction !== null && remaining > 0) await session.send([encodeResponse({ openTransaction })]);
}

function encodeResponse(fields: Partial<pb.ReadResponse>): Uint8Array {
  return pb.ReadResponse.encode({ records: [], openTransaction: "", missedTombstones: "", ...fields });
}

/** @throws ProtocolError MESSAGE_TOO_LARGE */
function checkItems(records: readonly pb.RecordMessage[]): void {
  if (records.length > limits.namedItems)
    throw new ProtocolError(
      "MESSAGE_TOO_LARGE",
      `The request has ${records.length} records; at most ${limits.namedItems} are allowed. Split it into several requests`,
    );
  for (const [at, { headers }] of records.entries())
    if (headers.length > limits.recordHeaders)
      throw new ProtocolError(
        "MESSAGE_TOO_LARGE",
        `Record ${at}, counted from 0, has ${headers.length} headers; at most ${limits.recordHeaders} are allowed. Nothing was written`,
      );
}

/**
 * Rethrows the error of a partly failed write with the outcome of each record, because a caller that retried all of them would create
 * duplicates.
 * @throws ProtocolError
 */
function throwWithOutcomes(error: unknown): never {
  if (!(error instanceof SendAllError)) throw error;
  const indexesOf = (outcome: string): number[] =>
    error.results.flatMap((result, at) => (("outcome" in result ? result.outcome : "written") === outcome ? [at] : []));
  const outcomes = [
    ["written", indexesOf("written")],
    ["perhaps written", indexesOf("unknown")],
    ["not written", indexesOf("not-appended")],
  ] as const;
  const parts = outcomes.filter(([, numbers]) => numbers.length > 0).map(([what, numbers]) => `${what}: ${rangesOf(numbers)}`);
  throw new ProtocolError(error.error, `${error.message}. Of the records, counted from 0, ${parts.join("; ")}`, { cause: error });
}

/** Formats ascending numbers as ranges, such as `0-4, 7`. */
function rangesOf(numbers: readonly number[]): string {
  const ranges: [first: number, last: number][] = [];
  for (const number of numbers) {
    const last = ranges.at(-1);
    if (last?.[1] === number - 1) last[1] = number;
    else ranges.push([number, number]);
  }
  return ranges.map(([first, last]) => (first === last ? first : `${first}-${last}`)).join(", ");
}

/** An upper bound for the encoded size of a record. */
function bytesOf({ key, value, headers }: RecordView): number {
  // A header's key is a string, and a UTF-16 code unit takes at most 3 bytes in UTF-8.
  let ofHeaders = 0;
  for (const header of headers) ofHeaders += 3 * header.key.length + (header.value?.length ?? 0) + FIELD_BYTES;
  return (key?.length ?? 0) + (value?.length ?? 0) + ofHeaders + FIELD_BYTES;
}

function toProducerRecord({ key, value, headers, partition, timestampMs }: pb.RecordMessage): OutgoingRecord {
  return {
    value: value ?? null,
    ...(key === undefined ? {} : { key }),
    ...(partition === undefined ? {} : { partition }),
    ...(timestampMs === undefined ? {} : { timestamp: timestampMs }),
    ...(headers.length === 0 ? {} : { headers: headers.map((header) => [header.name, header.value ?? null] as const) }),
  };
}

function toRecordMessage({ key, value, headers, partition, offset, timestamp }: RecordView): pb.RecordMessage {
  return {
    key: key ?? undefined,
    value: value ?? undefined,
    headers: Array.from(headers, (header) => ({ name: header.key, value: header.value ?? undefined })),
    partition,
    timestampMs: timestamp,
    offset,
  };
}
