import { type FileHandle, open, writeFile } from "node:fs/promises";
import type { ConsumerRecord, Ottla } from "@ottla/client";
import { findEndOffsets, parsePosition, type Position, RecordDecoder, recordJson, seemsEncoded, findStartOffsets } from "@ottla/records";
import { Command, Option } from "commander";
import { Mask } from "../capture/mask.ts";
import { SavedSchemas } from "../capture/saved-schemas.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient, withClusterOptions } from "../invocation.ts";
import { counted } from "../output/size.ts";
import { openRegistry, type RegistryFlags, withRegistryOptions } from "../schemas/registry-options.ts";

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
    .description("save a range of records to an editable JSON Lines file for tests, with their partitions, timestamps and exact bytes")
    .argument("<topics...>")
    .option("--from <position>", "beginning, an offset, -10m, a date, @milliseconds", "beginning")
    .option("--until <position>", "the first record to leave out: end, an offset, -10m, a date, @milliseconds", "end")
    .option("--out <file>", "where to write; by default standard output")
    .option(
      "--mask <names>",
      "replace these fields of JSON values with pseudonyms (equal values get equal pseudonyms), such as email,address.street",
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
      const range = { topics, from: parsePosition("--from", options.from), until: parsePosition("--until", options.until) };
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
        withClient(cluster, (ottla) => capture(readRange(ottla, range, context), { mask, schemas, write, context })),
      );
      if (records > 0) for (const warning of mask.warnings) context.terminal.error(`${warning}\n`);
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
async function capture(records: AsyncIterable<ConsumerRecord>, { mask, schemas, write, context }: CaptureJob): Promise<number> {
  let count = 0;
  let hasHinted = false;
  for await (const record of records) {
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
  if (path === undefined) return use((line) => terminal.write(Buffer.from(line)));
  let file: FileHandle | undefined;
  try {
    const result = await use(async (line) => {
      file ??= await open(path, "w");
      await file.write(line);
    });
    if (file === undefined) await writeFile(path, "");
    return result;
  } finally {
    await file?.close();
  }
}

/** Reads the committed records of the range. Each partition is read in order. */
async function* readRange(
  ottla: Ottla,
  { topics, from, until }: Range,
  { terminal, signal }: CommandContext,
): AsyncGenerator<ConsumerRecord, void> {
  const described = await ottla.admin().describeTopics(topics, { signal });
  const partitions = described.flatMap(({ name, partitions: all }) => all.map(({ partition }) => ({ topic: name, partition })));
  const reading = { signal, isolation: "read_committed" as const };
  const { ends, openTransaction } = await findEndOffsets(ottla, partitions, until, reading);
  if (openTransaction !== null) terminal.error(`${openTransaction}\n`);
  const starts = await findStartOffsets(ottla, partitions, from, reading, (text) => terminal.error(`${text}\n`));
  for (const [at, partition] of partitions.entries()) if ((starts[at] ?? 0) >= ends.endOffsetOf(partition)) ends.finish(partition);
  if (ends.finished) return;
  const assign = partitions.map((partition, at) => ({ ...partition, offset: starts[at] ?? 0 }));
  await using consumer = ottla.consumer({ assign, until: "end", expectsOpenTransactions: true, signal });
  for await (const record of consumer) {
    if (record.offset < ends.endOffsetOf(record)) yield record;
    // The record is past the range, so skip the rest of its partition. Pausing would not do: this consumer stops only when every partition
    // is at its end.
    else await consumer.seek(record, "end");
    ends.finishIfReached(record, record.offset + 1);
    if (ends.finished) return;
  }
}
