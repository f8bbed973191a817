import { type FileHandle, open } from "node:fs/promises";
import type { ConsumerRecord, Ottla, TopicPartition } from "@ottla/client";
import { findEndOffsets, type Position, RecordDecoder, recordJson, seemsEncoded, findStartOffsets } from "@ottla/records";
import { Command, Option } from "commander";
import { Mask } from "../capture/mask.ts";
import { readPosition } from "../groups/times.ts";
import { SavedSchemas } from "../capture/saved-schemas.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient, withClusterOptions } from "../invocation.ts";
import { counted } from "../output/size.ts";
import { openRegistry, type RegistryFlags, withRegistryOptions } from "../schemas/registry-options.ts";

/** Lines are collected up to this many characters, because a write for each line would take longer than reading its record. */
const WRITE_LENGTH = 65_536;

interface Options extends ClusterFlags, RegistryFlags {
  readonly schemas: boolean;
  readonly from: string;
  readonly until: string;
  readonly out?: string;
  readonly mask?: string;
  readonly maskKeys: boolean;
  readonly kafka?: string;
}

interface Range {
  readonly topics: readonly string[];
  readonly from: Position;
  readonly until: Position;
}

const examples = `
Examples:
  ottla capture orders --from 2026-03-01T02:00Z --until 2026-03-01T02:10Z --out orders.jsonl
  ottla capture orders --kafka broker:9092 --from -10m --mask email,address.street --out orders.jsonl

A test loads it with cluster.load("orders.jsonl") of @ottla/test; ottla produce --format json reads it, too.`;

export function captureCommand(context: CommandContext): Command {
  return withRegistryOptions(withClusterOptions(new Command("capture")))
    .argument("<topics...>")
    .option("--from <position>", "beginning, an offset, -10m, a date, @milliseconds", "beginning")
    .option("--until <position>", "the first record to leave out: end, an offset, -10m, a date, @milliseconds", "end")
    .option("--out <file>", "where to write; by default standard output")
    .option(
      "--mask <names>",
      "replace these fields of JSON values with pseudonyms, such as email,address.street; their texts are replaced wherever else they occur, too",
    )
    .option("--mask-keys", "replace the record keys with pseudonyms too", false)
    .option(
      "--schemas",
      "use the schema registry: mask inside Avro, Protobuf and JSON Schema records, and save their schemas for tests",
      false,
    )
    .addOption(new Option("--kafka <list>", "short for --protocol kafka --bootstrap <list>").conflicts(["context", "protocol"]))
    .addHelpText("after", examples)
    .action(async (topics: string[], options: Options) => {
      const range = {
        topics,
        from: readPosition("--from", options.from, context.terminal),
        until: readPosition("--until", options.until, context.terminal),
      };
      const mask = new Mask(options.mask?.split(",") ?? [], options.maskKeys, options.schemas);
      const cluster = clusterOptions(
        { ...options, ...(options.kafka !== undefined && { bootstrap: options.kafka, protocol: "kafka" }) },
        context,
      );
      const registry = options.schemas ? await openRegistry(options, cluster) : null;
      const schemas = registry && {
        decoder: await RecordDecoder.open(registry, ["key", "value"], { keepsBranches: true }),
        saved: new SavedSchemas(registry, context.signal),
      };
      const records = await withOutput(options.out, context, (write) =>
        withClient(cluster, async (ottla) => capture(await openRange(ottla, range, context), { mask, schemas, write, context })),
      );
      if (options.out !== undefined) context.terminal.error(`${counted(records, "record")} in ${options.out}\n`);
    });
}

interface CaptureJob {
  readonly mask: Mask;
  /** Null without --schemas. */
  readonly schemas: { readonly decoder: RecordDecoder; readonly saved: SavedSchemas } | null;
  readonly write: (line: string) => Promise<void>;
  readonly context: CommandContext;
}

/** @returns how many records were written */
async function capture(read: () => AsyncIterable<ConsumerRecord>, { mask, schemas, write, context }: CaptureJob): Promise<number> {
  if (mask.isActive) {
    for await (const record of read()) mask.learn(record, (await schemas?.decoder.read(record, context.signal))?.decoded);
    // After an interruption the mask knows only some of the texts.
    context.signal.throwIfAborted();
    for (const warning of mask.check()) context.terminal.error(`${warning}\n`);
  }
  let count = 0;
  let hasHinted = false;
  for await (const record of read()) {
    const view = schemas === null ? null : await schemas.decoder.read(record, context.signal);
    const masked = mask.apply(record, view?.decoded);
    if (schemas !== null && view !== null) for await (const line of schemas.saved.linesFor(view)) await write(line);
    if (!hasHinted && !view?.decoded?.value?.json && seemsEncoded(record)) {
      const failure = view?.decoded?.value;
      context.terminal.error(
        failure && "error" in failure
          ? `Warning: the value at offset ${record.offset} of ${record.topic}/${record.partition} is saved without its schema. ${failure.error}\n`
          : `Hint: values of ${record.topic} seem to be encoded by a schema; --schemas saves it too, so that a test can read them\n`,
      );
      hasHinted = true;
    }
    // Exact, so that a JSON value can be produced again byte for byte.
    await write(`${recordJson(masked, { exact: true })}\n`);
    count++;
  }
  return count;
}

/** Calls `use` with a function that writes to the file, or to standard output if there is no `path`.
 * The file is opened only at the first write, so an existing file is kept if `use` fails before that. */
async function withOutput<T>(
  path: string | undefined,
  { terminal }: CommandContext,
  use: (write: (line: string) => Promise<void>) => Promise<T>,
): Promise<T> {
  if (path === undefined) return inLargeWrites(use, (text) => terminal.write(Buffer.from(text)));
  let file: FileHandle | undefined;
  try {
    const result = await inLargeWrites(use, async (text) => {
      file ??= await openPrivate(path);
      await file.writeFile(text);
    });
    if (file === undefined) file = await openPrivate(path);
    return result;
  } finally {
    await file?.close();
  }
}

/** Calls `use` with a function that collects lines for `write`. If `use` fails, the lines before the failure are still written. */
async function inLargeWrites<T>(
  use: (write: (line: string) => Promise<void>) => Promise<T>,
  write: (text: string) => Promise<void>,
): Promise<T> {
  let collected = "";
  const flush = async (): Promise<void> => {
    const text = collected;
    collected = "";
    if (text !== "") await write(text);
  };
  try {
    return await use(async (line) => {
      collected += line;
      if (collected.length >= WRITE_LENGTH) await flush();
    });
  } finally {
    await flush();
  }
}

/** Finds the offsets of the range once, so that each reading has the same records.
 * @returns a function that reads its committed records */
async function openRange(
  ottla: Ottla,
  { topics, from, until }: Range,
  { terminal, signal }: CommandContext,
): Promise<() => AsyncIterable<ConsumerRecord>> {
  const described = await ottla.admin().describeTopics(topics, { signal });
  const partitions = described.flatMap(({ name, partitions: all }) => all.map(({ partition }) => ({ topic: name, partition })));
  const reading = { signal, isolation: "read_committed" as const };
  const { ends, openTransaction } = await findEndOffsets(ottla, partitions, until, reading);
  if (openTransaction !== null) terminal.error(`${openTransaction}\n`);
  const starts = await findStartOffsets(ottla, partitions, from, reading, (text) => terminal.error(`${text}\n`));
  const spans = partitions.map((partition, at) => ({ ...partition, start: starts[at] ?? 0, end: ends.endOffsetOf(partition) }));
  return () =>
    readSpans(
      ottla,
      spans.filter(({ start, end }) => start < end),
      signal,
    );
}

/** Reads each partition in order. */
async function* readSpans(
  ottla: Ottla,
  spans: readonly (TopicPartition & { readonly start: number; readonly end: number })[],
  signal: AbortSignal,
): AsyncGenerator<ConsumerRecord, void> {
  if (spans.length === 0) return;
  const labelOf = ({ topic, partition }: TopicPartition): string => `${topic}/${partition}`;
  const unfinishedEnds = new Map(spans.map((span) => [labelOf(span), span.end]));
  const assign = spans.map(({ topic, partition, start }) => ({ topic, partition, offset: start }));
  await using consumer = ottla.consumer({ assign, until: "end", expectsOpenTransactions: true, includesSentBack: true, signal });
  for await (const record of consumer) {
    const end = unfinishedEnds.get(labelOf(record)) ?? 0;
    if (record.offset < end) yield record;
    // The record is past the range, so skip the rest of its partition. Pausing would not do: this consumer stops only when every partition
    // is at its end.
    else await consumer.seek(record, "end");
    if (record.offset + 1 >= end) unfinishedEnds.delete(labelOf(record));
    if (unfinishedEnds.size === 0) return;
  }
}

/** Opens a file for records, so that only its owner can read it. */
async function openPrivate(path: string): Promise<FileHandle> {
  const file = await open(path, "w", 0o600);
  // A file that exists keeps its mode. A device such as /dev/null must keep it, and some file systems have no modes.
  if ((await file.stat()).isFile()) await file.chmod(0o600).catch(() => {});
  return file;
}
