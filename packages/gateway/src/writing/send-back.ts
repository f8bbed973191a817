import type { IncomingMessage } from "node:http";
import { Readable } from "node:stream";
import { InputError, inputRecords, sendBack, type SendBackOptions, type SentBack, UsageError, type Wording } from "@ottla/records";
import type { ConnectedClient } from "../callers.ts";
import { readJsonBody } from "../http/body.ts";
import { urlWording } from "../http/reply.ts";
import type { ReadingThread } from "../thread/reading-thread.ts";
import { writeOptionsOf } from "./write-format.ts";

const MAX_RECORDS = 10_000;
const wording: Wording = { option: (name) => `"${name === "all-groups" ? "allGroups" : name}":true`, invocation: "request" };

interface Services {
  readonly client: ConnectedClient;
  readonly thread: ReadingThread;
}

/** A dead letter that the user has changed. */
interface Edit {
  /** The record as for `format=json-records`. */
  readonly line: string;
  /** If given, the record is encoded as a write to this topic with `encode` would be. */
  readonly encodeFor?: string;
}

/** Serves `POST /api/topics/TOPIC/send-back`.
 * @throws UsageError, InputError, ProtocolError */
export async function sendBackRecords(services: Services, topic: string, request: IncomingMessage, signal: AbortSignal): Promise<SentBack> {
  const { client } = services;
  const body: Record<string, unknown> = { ...((await readJsonBody(request, signal, client.bodyMemory)) as object) };
  const { records, again = false, allGroups = false, force = false, edited, ...unknown } = body;
  const isList = Array.isArray(records) && records.length <= MAX_RECORDS && records.every((each) => typeof each === "string");
  if (
    !isList ||
    typeof again !== "boolean" ||
    typeof allGroups !== "boolean" ||
    typeof force !== "boolean" ||
    !isEdit(edited) ||
    Object.keys(unknown).length > 0
  )
    throw new UsageError(
      `The body must be {"records":["PARTITION/OFFSET"]} with at most ${MAX_RECORDS} records. It may also have "again":true, "allGroups":true, "force":true and "edited":{"line":"…"}`,
    );
  const options = { records, again, allGroups, force, edited: edited && (await parse(services, edited, signal)), wording, signal };
  const result = await sendBack(client.ottla, topic, options);
  if (result.sent.length === 0 && result.leftBehind.length > 0) throw new InputError(result.leftBehind.join(". "));
  return result;
}

function isEdit(edited: unknown): edited is Edit | undefined {
  if (edited === undefined) return true;
  const { line, encodeFor = "", ...unknown }: Record<string, unknown> = { ...(edited as object) };
  return typeof line === "string" && typeof encodeFor === "string" && Object.keys(unknown).length === 0;
}

async function parse({ client, thread }: Services, { line, encodeFor }: Edit, signal: AbortSignal): Promise<SendBackOptions["edited"]> {
  const query = new URLSearchParams(encodeFor === undefined ? "format=json-records" : "format=json-records&encode");
  const { format, encoding } = writeOptionsOf(query, "application/json");
  using encoder = encoding === null || encodeFor === undefined ? null : thread.encoder({ topic: encodeFor, encoding }, client, signal);
  const inputs = inputRecords([{ name: "the request", bytes: Readable.from([Buffer.from(line)]) }], format, signal, () => {}, urlWording);
  let edited: SendBackOptions["edited"];
  for await (const { record } of encoder?.encodeAll(inputs) ?? inputs) {
    if (edited !== undefined) throw new UsageError('"line" has more than one record');
    const { key = null, value, headers = [] } = record;
    edited = { key, value, headers: Array.isArray(headers) ? headers : Object.entries(headers) };
  }
  if (edited === undefined) throw new UsageError('"line" has no record');
  return edited;
}
