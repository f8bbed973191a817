import { ONLY_FOR } from "@ottla/protocol";
import { request } from "../api.ts";
import { count } from "../format.ts";
import { compactJson } from "./json-text.ts";
import type { RecordContent, DisplayRecord, SchemaLabel } from "./record-store.ts";
import { npxCommand, shellQuote } from "../shell.ts";

/** A record that the user is about to produce. */
export interface OutgoingRecord {
  readonly topic: string;
  readonly key: RecordContent;
  readonly value: RecordContent;
  readonly headers: readonly (readonly [string, RecordContent])[];
  /** The schema that encodes the key or value, which is then valid JSON. */
  readonly keySchema?: SchemaLabel | undefined;
  readonly valueSchema?: SchemaLabel | undefined;
  /** The dead letter that this record sends back to its original topic. */
  readonly source?: DisplayRecord;
}

/** The prefix of the headers with which Ottla's clients say where a dead letter comes from, and why it failed. */
const PREFIX = "dead-letter.";
/** The prefix of the same headers in dead letters that a broker writes for a share group (KIP-1191). */
const KAFKA_PREFIX = "__dlq.errors.";
/** Ottla's names for the headers that Kafka names differently. */
const NAMES: Readonly<Record<string, string>> = { message: "error", "delivery.count": "attempts" };

/** A record that a program could not process. */
export interface DeadLetter {
  /** The original record, ready to go back to its topic; null if the dead letter has no copy of it. */
  readonly draft: OutgoingRecord | null;
  /** The dead-letter headers without their prefix, such as `error`, `group` and `offset`. */
  readonly origin: Readonly<Record<string, string>>;
}

/** Parses the dead-letter headers of a record. Returns null if it has none. */
export function parseDeadLetter(record: DisplayRecord): DeadLetter | null {
  const { key, valueKind, keySchema, valueSchema, headers = [] } = record;
  // A dead letter that has failed again can have both kinds of headers. The later ones name the topic that it came from last.
  const last = headers.findLast(([name]) => name === `${PREFIX}topic` || name === `${KAFKA_PREFIX}topic`);
  const prefix = last?.[0] === `${KAFKA_PREFIX}topic` ? KAFKA_PREFIX : PREFIX;
  const deadLetterHeaders = headers.filter(([name]) => name.startsWith(prefix));
  const origin = Object.fromEntries(
    deadLetterHeaders.map(([name, text]) => [
      NAMES[name.slice(prefix.length)] ?? name.slice(prefix.length),
      typeof text === "string" ? text : "",
    ]),
  );
  if (!origin["topic"]) return null;
  // A dead letter that a broker wrote may have only the headers, without the original key and value. A stream application omits
  // what is too large.
  if (prefix === KAFKA_PREFIX ? key === null && valueKind === "none" : origin["omitted"] !== undefined) return { draft: null, origin };
  const originalHeaders = headers.filter(([name]) => !name.startsWith(prefix) && name !== ONLY_FOR);
  const draft = { topic: origin["topic"], key, value: contentOf(record), keySchema, valueSchema, headers: originalHeaders, source: record };
  return { draft, origin };
}

/** The value in the form that keys and headers have. */
export function contentOf({ value, valueKind }: DisplayRecord): RecordContent {
  return valueKind === "bytes" ? { base64: value ?? "" } : value;
}

function needsEncoding({ keySchema, valueSchema }: OutgoingRecord): boolean {
  return keySchema !== undefined || valueSchema !== undefined;
}

/** Formats a record as a line for `ottla produce --format json`. */
function lineOf(record: OutgoingRecord): string {
  const membersFor = (part: "key" | "value"): string[] => {
    const [content, schema] = [record[part], record[`${part}Schema`]];
    if (schema !== undefined && typeof content === "string")
      return [
        `"${part}Schema":${JSON.stringify({ id: schema.id, name: schema.name ?? undefined, branches: schema.branches })}`,
        `"${part}":${compactJson(content)}`,
      ];
    const member = `"${part}":${part === "value" && isEmbeddableObject(content) ? content : JSON.stringify(content)}`;
    // Without an error, the topic's subject would encode this part too.
    return content !== null && needsEncoding(record) ? [`"${part}Error":"keep as is"`, member] : [member];
  };
  const headers = record.headers.length === 0 ? [] : [`"headers":${JSON.stringify(record.headers)}`];
  return `{${[...(record.key === null ? [] : membersFor("key")), ...membersFor("value"), ...headers].join()}}`;
}

/** An edited dead letter, as the HTTP API takes it. */
export function editOf(record: OutgoingRecord): { line: string; encodeFor?: string } {
  return { line: lineOf(record), ...(needsEncoding(record) && { encodeFor: record.topic }) };
}

/**
 * Whether the value is a JSON object that can be embedded unquoted, which is easier to read. An object with `base64` cannot: it would be
 * read as bytes.
 */
function isEmbeddableObject(value: RecordContent): value is string {
  if (typeof value !== "string" || !/^{.*}$/.test(value)) return false;
  try {
    return !("base64" in (JSON.parse(value) as object));
  } catch {
    return false;
  }
}

/** Laying out a longer command would make the dialog slow. */
const MAX_COMMAND_LENGTH = 100_000;

/** The shell command that produces these records. If they are too long to show, it reads them from a file. */
export function produceCommand(topic: string, drafts: readonly OutgoingRecord[], registryFlags: readonly string[] = []): string {
  const flags = ["--format", "json", ...(drafts.some(needsEncoding) ? ["--encode", ...registryFlags] : [])];
  const lines = drafts.map((draft) => shellQuote(lineOf(draft))).join(" \\\n  ");
  if (lines.length > MAX_COMMAND_LENGTH) return npxCommand("produce", [topic], [...flags, "-f", "records.jsonl"]);
  return `printf '%s\\n' ${lines} |\n  ${npxCommand("produce", [topic], flags)}`;
}

/** Produces records through the HTTP API. The topic is never created.
 * @param topicId the records go to no other topic of this name
 * @returns a message for the user
 * @throws Error with the message of the node */
export async function produceRecords(topic: string, topicId: string, drafts: readonly OutgoingRecord[]): Promise<string> {
  const response = await postRecords(topic, drafts, `&topic-id=${encodeURIComponent(topicId)}`, null);
  const { written, hints = [] } = (await response.json()) as { written: number; hints?: readonly string[] };
  return [`Written to ${topic}: ${count(written)}`, ...hints].join(". ");
}

/** Checks a record against its schemas, and writes nothing.
 * @throws Error that names the field which does not fit */
export async function validateRecord(draft: OutgoingRecord, signal: AbortSignal): Promise<void> {
  await postRecords(draft.topic, [draft], "&dry-run", signal);
}

function postRecords(topic: string, drafts: readonly OutgoingRecord[], more: string, signal: AbortSignal | null): Promise<Response> {
  const path = `api/topics/${encodeURIComponent(topic)}/records?format=json${drafts.some(needsEncoding) ? "&encode" : ""}${more}`;
  const body = drafts.map((draft) => `${lineOf(draft)}\n`).join("");
  return request(path, { method: "POST", headers: { "content-type": "application/json" }, body, signal });
}
