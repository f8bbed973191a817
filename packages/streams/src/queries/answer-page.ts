import type { IncomingMessage } from "node:http";
import { OptionError } from "@ottla/client";
import { messageOf } from "@ottla/host";
import { parseTypedTime, isCacheBuster } from "@ottla/protocol";
import { textOrBase64 } from "../program/codecs.ts";
import { ElsewhereError } from "../errors.ts";
import { timeOf, type When } from "./store-view.ts";
import { ANY_TIME, type Entry, type TableQuery } from "./entries.ts";
import { type QueryResponse, HttpError } from "./listener.ts";
import type { AnyTable, NamedTable } from "./tables.ts";

const DEFAULT_LIMIT = 1_000;
const MAX_LIMIT = 10_000;
/** The maximum total length of the results in one response. The first result is always included, even if it is longer. */
const MAX_CHARACTERS = 4 * 1024 * 1024;

export interface PublicQueryOptions {
  readonly program: string;
  readonly tables: ReadonlyMap<string, NamedTable>;
  readonly nowMs: number;
  read(table: NamedTable, query: TableQuery): AsyncIterable<Entry>;
}

/** Serves the public HTTP query API for web pages and services: `GET /stores` lists the tables, `GET /stores/NAME?key=DE` reads one.
 * @throws HttpError */
export async function handlePublicQuery({ method }: IncomingMessage, url: URL, options: PublicQueryOptions): Promise<QueryResponse> {
  if (method !== "GET" && method !== "HEAD")
    throw new HttpError(405, "Only GET is allowed: a table changes only through the records of its topics");
  const { program, tables } = options;
  const [, root, name, ...more] = url.pathname.split("/");
  if (root !== "stores" || more.length > 0)
    throw new HttpError(404, `Unknown path ${url.pathname}; the paths are /stores and /stores/NAME`);
  if (name === undefined || name === "") {
    const stores = Array.from(tables.values(), ({ name, table: { internals } }) => ({ name, windows: internals.windowsOf !== undefined }));
    return { type: "application/json", body: [JSON.stringify({ program, stores }), "\n"] };
  }
  const table = tables.get(name);
  if (table === undefined) throw new HttpError(404, `The program has no store "${name}"; it has ${[...tables.keys()].join(", ")}`);
  try {
    return await readResults(table, url.searchParams, options);
  } catch (error) {
    if (error instanceof OptionError) throw new HttpError(400, error.message);
    // ElsewhereError: another process of the program owns a needed partition of the table, and cannot be queried.
    throw error instanceof ElsewhereError ? new HttpError(503, error.message) : error;
  }
}

async function readResults(named: NamedTable, parameters: URLSearchParams, { nowMs, read }: PublicQueryOptions): Promise<QueryResponse> {
  const { table } = named;
  const { limit, ...query } = parseQuery(table, parameters, nowMs);
  const found: string[] = [];
  let characters = 0;
  let isComplete = true;
  for await (const entry of read(named, query)) {
    const text = JSON.stringify({ ...keyFields(table, entry[0]), value: entry[1] }, asJson);
    characters += text.length;
    isComplete = found.length < limit && (found.length === 0 || characters <= MAX_CHARACTERS);
    if (!isComplete) break;
    found.push(text);
  }
  return { type: "application/json", body: [`{"results":[${found.join(",\n")}],"complete":${isComplete}}\n`] };
}

/** Parses the URL parameters into a query.
 * @throws OptionError */
function parseQuery({ internals }: AnyTable, parameters: URLSearchParams, nowMs: number): TableQuery & { readonly limit: number } {
  const hasWindows = internals.windowsOf !== undefined;
  const allowedParameters = ["key", "keyBase64", "limit", ...(hasWindows ? ["from", "to"] : [])];
  for (const [name, value] of parameters)
    if (!allowedParameters.includes(name) && !isCacheBuster(name, value, nowMs))
      throw new OptionError(name, `Cannot use the parameter ${name}: this store accepts ${allowedParameters.join(", ")}`);
  const limit = Number(parameters.get("limit") ?? DEFAULT_LIMIT);
  if (!Number.isInteger(limit) || limit < 1 || limit > MAX_LIMIT)
    throw new OptionError("limit", `Cannot use limit: ${parameters.get("limit")}: it must be a whole number from 1 to ${MAX_LIMIT}`);
  // `When` is a timestamp, or a span before now such as "-1h". `timeOf` turns either into a timestamp.
  const time = (name: string, otherwise: When): number => timeOf(name, parseTime(name, parameters.get(name)) ?? otherwise, nowMs);
  const times = hasWindows ? { fromMs: time("from", "-1h"), toMs: time("to", nowMs) } : ANY_TIME;
  // Without `to`, a `from` in the future is not an error: a client whose clock is ahead may ask for the results since its last request.
  if (parameters.has("to") && times.fromMs > times.toMs)
    throw new OptionError(
      "from",
      `Cannot use from: ${JSON.stringify(parameters.get("from") ?? "-1h")}: from is after to, which is ${JSON.stringify(parameters.get("to"))}; give the earlier time as from`,
    );
  return { ...times, limit, key: keyOf(internals, parameters) };
}

/** Encodes the parameter `key` or `keyBase64` as the store does; null if neither is given.
 * @throws OptionError if the codec of the table's keys cannot read the parameter */
function keyOf({ keys, topicKeys = keys, groupKeys }: AnyTable["internals"], parameters: URLSearchParams): Uint8Array | null {
  const [text, base64] = [parameters.get("key"), parameters.get("keyBase64")];
  if (text === null && base64 === null) return null;
  // Allows white space and both alphabets of base64: the standard one and the one for URLs.
  if (base64 !== null && /[^\w+/=\s-]/.test(base64))
    throw new OptionError("keyBase64", `Cannot use keyBase64: ${JSON.stringify(base64)}: it must be bytes in base64`);
  // In a URL, a + that is not escaped means a space.
  const bytes = text === null ? Buffer.from((base64 ?? "").replaceAll(" ", "+"), "base64") : Buffer.from(text);
  // The request gives the key as it is written to topics (codec `topicKeys`), and the lookup needs it as it is stored (codec `keys`).
  // A windowed table is instead queried by the key without its window. Only such a table has `groupKeys`, the codec for that.
  const [requestCodec, storeCodec] = groupKeys === undefined ? [topicKeys, keys] : [groupKeys, groupKeys];
  try {
    // Decode and re-encode, so that a JSON key gets its stored bytes regardless of the spaces and escapes in the request.
    return storeCodec.encode(requestCodec.decode(bytes));
  } catch (error) {
    throw new OptionError("key", `Cannot read the key ${JSON.stringify(text ?? base64)} as ${requestCodec.name}: ${messageOf(error)}`);
  }
}

/** Parses a time parameter: a span such as `-10m`, milliseconds since the Unix epoch, or a date, which is UTC unless it names a zone. */
function parseTime(name: string, text: string | null): When | null {
  if (text === null || text.startsWith("-")) return text as When | null;
  if (/^\d+$/.test(text)) return Number(text);
  const time = parseTypedTime(text);
  if (time.kind === "time") return time.ms;
  throw new OptionError(
    name,
    `Cannot use ${name}: ${JSON.stringify(text)}: it must be a time such as -10m, 2026-12-20T10:00:00Z or 1798192800000${time.kind === "impossible" ? `, but ${time.problem}` : ""}`,
  );
}

/** The key fields of a result in the response: the key as it is written to topics, plus `start` and `end` for a windowed result. */
function keyFields({ internals: { keys, topicKeys = keys } }: AnyTable, key: unknown): object {
  // Only windowed keys have a separate codec for topics. It writes the JSON object `{ key, start, end }`.
  return topicKeys === keys
    ? { key: textOrBase64(keys.encode(key)) }
    : (JSON.parse(Buffer.from(topicKeys.encode(key)).toString()) as object);
}

/** A replacer for `JSON.stringify` that writes bytes as base64, a Map or a Set as a list, and a bigint as a string. */
function asJson(this: unknown, name: string, value: unknown): unknown {
  // A Buffer has already been converted by its `toJSON` when it arrives as `value`, so read the original from the parent object.
  const original = (this as Readonly<Record<string, unknown>>)[name];
  if (original instanceof Uint8Array) return { base64: Buffer.from(original).toString("base64") };
  if (value instanceof Map || value instanceof Set) return [...value];
  return typeof value === "bigint" ? String(value) : value;
}
