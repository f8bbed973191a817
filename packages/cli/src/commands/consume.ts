import type { Consumer, Ottla, ReceivedRecord, SeekTarget, TopicPartition } from "@ottla/client";
import { binaryTypes } from "@ottla/protocol";
import { Command, Option } from "commander";
import { UsageError } from "../exit-codes.ts";
import { readPosition } from "../groups/times.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient, withClusterOptions } from "../invocation.ts";
import { collectRepeated, parseWholeNumber } from "../option-values.ts";
import { ProgressLine } from "../output/progress.ts";
import { counted, formatCount, formatDuration } from "../output/size.ts";
import {
  compileFilter,
  csvFormat,
  checkedDelimiter,
  type EndOffsetTracker,
  findEndOffsets,
  type Isolation,
  type Position,
  type ReadEnds,
  RecordDecoder,
  type RecordFormat,
  recordFormat,
  type RecordPart,
  rejectWithoutEffect,
  findStartOffsets,
  unescape,
} from "@ottla/records";
import type { TypeChoice } from "../records/binary-fields.ts";
import { monitorBatches } from "../records/read-monitor.ts";
import { RecordPrinter } from "../records/record-printer.ts";
import { waitForTopics } from "../records/wait-for-topics.ts";
import { openRegistry, type RegistryFlags, withRegistryOptions } from "../schemas/registry-options.ts";

/** How often offsets are committed. If the command is killed, the group gets the records since the last commit again. */
const commitIntervalMs = 500;

interface Options extends ClusterFlags, RegistryFlags {
  decode: boolean;
  keyType?: TypeChoice;
  valueType?: TypeChoice;
  partition: string[];
  from?: string;
  to: string;
  follow: boolean;
  where: string[];
  format: string;
  columns?: string;
  delimiter?: string;
  count?: string;
  group?: string;
  isolation: string;
  rack?: string;
}

/** What to read and how to print it: the parsed arguments and options. */
interface Request {
  readonly topics: readonly string[];
  readonly partitions: readonly number[];
  readonly from: Position | undefined;
  /** Null with --follow. */
  readonly to: Position | null;
  readonly count: number | undefined;
  readonly isFiltered: boolean;
  readonly group: string | undefined;
  readonly printer: RecordPrinter;
  readonly isolation: Isolation;
  readonly rack: string;
}

interface PartitionToRead extends TopicPartition {
  /** Where reading begins; by default at the committed offset of the group, else at the beginning. */
  readonly offset?: SeekTarget;
}

const examples = `
Examples:
  ottla consume orders --from -10 --follow            the last ten, then new records
  ottla consume orders --where 'value.total>100'      only those that match; also key=ann, value~tea, headers.source!=web
  ottla consume orders --format '%k: %v\\n'            a line for each record
  ottla consume orders --json > orders.jsonl          everything; ottla produce --format json reads it back
  ottla consume payments --decode                     Avro, Protobuf and JSON Schema as JSON
  ottla consume counts --value-type long              numbers that Java's LongSerializer has written
  ottla consume people --format csv > people.csv      a column for each field of the first record
  ottla consume people --format spreadsheet > p.csv   the same, safe to open in a spreadsheet`;

export function consumeCommand(context: CommandContext): Command {
  return withRegistryOptions(withClusterOptions(new Command("consume")))
    .argument("<topics...>")
    .option("-p, --partition <number>", "only this one, may be repeated (with one topic)", collectRepeated, [])
    .option("--from <position>", "beginning (default), end, an offset, -10 for the last ten of each partition, a date, @milliseconds")
    .option("--to <position>", "end (default), an offset, a date, @milliseconds: the first record not to read", "end")
    .option("-f, --follow", "keep reading when the end is reached, and wait for topics that do not exist yet", false)
    .option(
      "--where <condition>",
      "print only records that match, such as 'value.total>100 and key=ann'; may be repeated. A --group commits past the others too",
      collectRepeated,
      [],
    )
    .option(
      "--format <format>",
      "value, json, csv (values that are JSON objects), spreadsheet (like csv, but text such as =1+1 is not a formula), or a pattern: %t topic %p partition %o offset %T timestamp %k key %v value %h headers",
      "value",
    )
    .option("--decode", "print keys and values that name a schema of the registry as JSON; in a pattern %S is the value's schema", false)
    .addOption(typeOption("key"))
    .addOption(typeOption("value"))
    .option("--columns <names>", "the columns of CSV: id,name,… (default: those of the first record)")
    .option("--delimiter <text>", "text between the columns of CSV, such as ';' for spreadsheets of many countries (default: a comma)")
    .option("-n, --count <records>", "stop after printing this number of records")
    .option(
      "-g, --group <name>",
      "share the records with the other members of this group: resume where it has committed, and commit what was read (with --partition or --from the command commits but does not join the group)",
    )
    .addOption(
      new Option(
        "--isolation <level>",
        "read_committed: records of transactions once they are committed; read_uncommitted: all records, without waiting",
      )
        .choices(["read_committed", "read_uncommitted"])
        .default("read_committed"),
    )
    .option(
      "--rack <name>",
      "read from replicas in this rack (broker.rack of their nodes) if replica.selector.class of the cluster allows it",
    )
    .addHelpText("after", examples)
    .action(async (topics: string[], options: Options, command: Command) => {
      const cluster = clusterOptions(options, context);
      if (options.partition.length > 0 && topics.length > 1)
        throw new UsageError(`--partition requires exactly one topic, got ${topics.length}`);
      const formatName = cluster.json ? "json" : options.format;
      rejectUnusedOptions(options, formatName, (name) => command.getOptionValueSource(name) === "cli");
      const filter = options.where.length === 0 ? null : compileFilter({ where: options.where }, "command");
      const format = await formatOf(formatName, options, context);
      const decoder = options.decode
        ? await RecordDecoder.open(await openRegistry(options, cluster), ["key", "value"], { keepsBranches: formatName === "json" })
        : null;
      const request: Request = {
        topics,
        partitions: options.partition.map((text) => parseWholeNumber("--partition", text, 0)),
        from: options.from === undefined ? undefined : readPosition("--from", options.from, context.terminal),
        to: options.follow ? null : readPosition("--to", options.to, context.terminal),
        count: options.count === undefined ? undefined : parseWholeNumber("--count", options.count, 1),
        isFiltered: filter !== null,
        group: options.group,
        isolation: options.isolation === "read_uncommitted" ? "read_uncommitted" : "read_committed",
        rack: options.rack ?? "",
        printer: new RecordPrinter(format, decoder, filter, typesOf(formatName, options, context), context),
      };
      await withClient(cluster, (ottla) => consume(ottla, request, context));
    });
}

/** @param isGiven whether the user has given an option that has a default
 * @throws UsageError */
function rejectUnusedOptions(options: Options, format: string, isGiven: (name: string) => boolean): void {
  const isTable = format === "csv" || format === "spreadsheet";
  if (options.follow && isGiven("to")) rejectWithoutEffect({ to: options.to }, "with --follow, which never stops reading");
  if (options.format !== format && isGiven("format")) rejectWithoutEffect({ format }, "with --json, which is short for --format json");
  if (!isTable)
    rejectWithoutEffect(
      { columns: options.columns, delimiter: options.delimiter },
      `with --format ${JSON.stringify(format)}; it needs --format csv`,
    );
}

function typeOption(part: RecordPart): Option {
  return new Option(
    `--${part}-type <type>`,
    `print ${part}s that are Java's Long, Integer or Double, or a UUID in 16 bytes, as text (default: auto, which guesses, on a terminal; bytes, as stored, in a file, a pipe or JSON)`,
  ).choices([...binaryTypes, "auto", "bytes"]);
}

/** A guess never changes what a file or a program gets, which may be a copy of the topic. */
function typesOf(format: string, { keyType, valueType }: Options, { terminal }: CommandContext): Record<RecordPart, TypeChoice> {
  const byDefault = (isPrinted: boolean): TypeChoice => (!isPrinted ? "bytes" : terminal.showsOutput === true ? "auto" : "hint");
  return { key: keyType ?? byDefault(format.includes("%k")), value: valueType ?? byDefault(format === "value" || format.includes("%v")) };
}

async function formatOf(format: string, options: Options, { terminal }: CommandContext): Promise<RecordFormat> {
  if (format === "csv" || format === "spreadsheet") {
    const delimiter = checkedDelimiter(unescape(options.delimiter ?? ","));
    let hasWarned = false;
    const onKept = (record: string): void => {
      if (!hasWarned)
        terminal.error(
          `Warning: ${record} has text that a spreadsheet would run as a formula; for spreadsheets use --format spreadsheet\n`,
        );
      hasWarned = true;
    };
    return csvFormat({ columns: options.columns?.split(","), delimiter, formulas: format === "spreadsheet" ? "escape" : { onKept } });
  }
  return recordFormat(format, options.decode);
}

async function consume(ottla: Ottla, request: Request, context: CommandContext): Promise<void> {
  const { terminal } = context;
  const { partitions, readLimit } = await findPartitions(ottla, request, context);
  const { consumer: opened, isMember } = await openConsumer(ottla, request, partitions, context);
  await using consumer = opened;
  // `ends` tracks which partitions have reached their end offset. It is null with --follow, which has no end. It is also null for a group
  // member that reads to "end", because that consumer stops by itself once the whole group has reached the end.
  const ends = readLimit === null || (isMember && request.to?.kind === "end") ? null : readLimit.ends;
  const recordsAhead = ends === null ? null : await finishEmptyPartitions(consumer, partitions, ends, isMember);
  const total = expectedTotal(request.isFiltered ? undefined : request.count, recordsAhead);
  using progress = new ProgressLine(terminal, `Reading ${request.topics.join(", ")}`, total);
  let printed = 0;
  let searched = 0;
  const isDone = (): boolean => ends?.finished === true || printed === request.count;
  if (!isDone()) {
    // `monitorBatches` passes the batches on. While none arrive it checks for lost leaders and deleted records, for which the consumer
    // would wait silently.
    for await (const batch of monitorBatches(consumer.batches(), {
      ottla,
      assigned: partitions,
      ends,
      terminal,
      group: isMember ? request.group : undefined,
      position: (partition) => consumer.position(partition),
    })) {
      // Later batches of a finished partition print nothing.
      const end = ends?.endOffsetOf(batch) ?? Infinity;
      const beforeEnd = batch.records.filter(({ offset }) => offset < end);
      const counts = await request.printer.print(beforeEnd, (request.count ?? Infinity) - printed);
      printed += counts.printed;
      searched += counts.searched;
      const read = beforeEnd.slice(0, counts.searched);
      progress.add(
        read.length,
        read.reduce((bytes, { value }) => bytes + (value?.length ?? 0), 0),
      );
      const last = batch.records.at(-1);
      if (last) ends?.finishIfReached(batch, last.offset + 1);
      if (isDone()) {
        const lastRead = read.at(-1);
        // Commit only up to the last record that was printed or filtered out, so that the group's next run gets the rest of the batch.
        if (request.group !== undefined && lastRead)
          await consumer.commit([{ topic: batch.topic, partition: batch.partition, offset: lastRead.offset + 1 }]);
        break;
      }
      const notRead = batch.records[read.length];
      // The batch goes past the end offset of its partition, and other partitions are not finished yet. Stop reading this partition, and
      // seek back to the first record that was not read. Otherwise the automatic commit would cover the whole batch.
      if (notRead) {
        consumer.pause([batch]);
        await consumer.seek(batch, { offset: notRead.offset });
      }
    }
  }
  progress.end();
  request.printer.end();
  // A user whose --count was reached wanted no more records anyway.
  if (readLimit?.openTransaction && printed !== request.count) terminal.error(`${readLimit.openTransaction}\n`);
  if (request.isFiltered && printed === 0) terminal.error(`Searched ${counted(searched, "record")}; none matches --where\n`);
  else if (terminal.interactive) terminal.error(`${formatCount(printed)} records in ${formatDuration(progress.elapsedMs)}\n`);
}

/**
 * Finds the partitions to read, where reading begins in each, and where it ends.
 * @returns `readLimit` is null with `--follow`
 */
async function findPartitions(
  ottla: Ottla,
  request: Request,
  context: CommandContext,
): Promise<{ partitions: readonly PartitionToRead[]; readLimit: ReadEnds | null }> {
  const { to, isolation } = request;
  const { terminal, signal } = context;
  const newTopics = to === null ? await waitForTopics(ottla, request.topics, context) : [];
  const partitions = await partitionsOf(ottla, request, signal);
  // The ends are fixed before reading begins, so that records that arrive meanwhile do not move them.
  const readLimit = to === null ? null : await findEndOffsets(ottla, partitions, to, { signal, isolation });
  const { from } = request;
  if (from === undefined) return { partitions, readLimit };
  const starts = await findStartOffsets(ottla, partitions, from, { signal, isolation }, (text) => terminal.error(`${text}\n`));
  const withStarts = partitions.map((partition, at) => {
    // All records of a topic that the command had to wait for are new, so --from end skips none of them.
    const offset = from.kind === "end" && newTopics.includes(partition.topic) ? undefined : starts[at];
    return offset === undefined ? partition : { ...partition, offset };
  });
  return { partitions: withStarts, readLimit };
}

/** Opens a consumer of the partitions, which joins the group if one is named and neither --partition nor --from is given.
 * @returns `isMember`: whether it shares the partitions with the other members of the group */
async function openConsumer(
  ottla: Ottla,
  { group, topics, partitions, from, to, isolation, rack }: Request,
  assign: readonly PartitionToRead[],
  { terminal, signal }: CommandContext,
): Promise<{ consumer: Consumer<ReceivedRecord>; isMember: boolean }> {
  const options = { isolation, rack, signal, expectsOpenTransactions: true, ...(to?.kind === "end" ? { until: "end" as const } : {}) };
  // With --partition or --from the user wants exactly those records, so the consumer does not join the group, which would choose its
  // partitions.
  if (group !== undefined && partitions.length === 0 && from === undefined) {
    const consumer = ottla.consumer({ ...options, group, topics, autoCommitIntervalMs: commitIntervalMs });
    const assigned = await consumer.assignment();
    if (to !== null && assigned.length === 0)
      terminal.error(`The other members of group ${group} read all partitions; waiting until they are done, or release some partitions\n`);
    return { consumer, isMember: true };
  }
  const commits = group === undefined ? {} : { group, autoCommitIntervalMs: commitIntervalMs };
  // Assigning a topic by name makes --follow include partitions that are added later.
  const followedTopics = to === null && partitions.length === 0 ? topics : [];
  return {
    consumer: ottla.consumer({
      ...options,
      ...commits,
      assign: [...assign, ...followedTopics],
      offsetReset: "earliest",
      includesSentBack: true,
    }),
    isMember: false,
  };
}

async function partitionsOf(ottla: Ottla, { topics, partitions }: Request, signal: AbortSignal): Promise<TopicPartition[]> {
  const described = await ottla.admin().describeTopics(topics, { signal });
  return described.flatMap((topic) => {
    const missing = partitions.find((wanted) => !topic.partitions.some(({ partition }) => partition === wanted));
    if (missing !== undefined)
      throw new UsageError(`${topic.name} has no partition ${missing}; it has 0 to ${topic.partitions.length - 1}`);
    return topic.partitions
      .filter(({ partition }) => partitions.length === 0 || partitions.includes(partition))
      .map(({ partition }) => ({ topic: topic.name, partition }));
  });
}

/**
 * Marks partitions without records to read as finished, since no batch will arrive that would finish them.
 * @returns how many offsets there are to read in the others; null for a member of a group, whose partitions change when others join and
 *   leave
 */
async function finishEmptyPartitions(
  consumer: { position(partition: TopicPartition): Promise<number> },
  partitions: readonly TopicPartition[],
  ends: EndOffsetTracker,
  isMember: boolean,
): Promise<number | null> {
  if (isMember) {
    // A member has no position in the partitions of other members. So finish only the partitions whose end offset is 0.
    for (const partition of partitions) ends.finishIfReached(partition, 0);
    return null;
  }
  let ahead = 0;
  for (const partition of partitions) {
    const end = ends.endOffsetOf(partition);
    const left = end === 0 ? 0 : end - (await consumer.position(partition));
    if (left <= 0) ends.finish(partition);
    else ahead += left;
  }
  return ahead;
}

function expectedTotal(count: number | undefined, ahead: number | null): number | undefined {
  return ahead === null ? count : Math.min(count ?? ahead, ahead);
}
