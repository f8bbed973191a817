import type { Ottla, OutgoingRecord, ProduceError, Producer, RecordMetadata } from "@ottla/client";
import { nodeClock } from "@ottla/host";
import { Command, Option } from "commander";
import { repeatedFlags } from "../connection/repeated-flags.ts";
import { InputError } from "../exit-codes.ts";
import {
  type ClusterFlags,
  clusterOptions,
  type ClusterOptions,
  type CommandContext,
  withClient,
  withClientUnchecked,
  withClusterOptions,
} from "../invocation.ts";
import { parseKeyValues, collectRepeated, parseAmount, parseWholeNumber } from "../option-values.ts";
import { ProgressLine } from "../output/progress.ts";
import { showJson } from "../output/show.ts";
import { describeUnresponsiveBrokers, StallNotice } from "../output/stall-notice.ts";
import { counted, formatCount, formatDuration } from "../output/size.ts";
import {
  encodingOf,
  importRecords,
  type InputFormat,
  inputFormatOf,
  inputFormats,
  type InputOptions,
  type InputRecord,
  isRereadable,
  recordCheckOf,
  RecordEncoder,
  rejectWithoutEffect,
  throwIfStdinIsDirectory,
  STANDARD_INPUT,
  InFlight,
  UnsentLines,
} from "@ottla/records";
import { RateLimit } from "../records/rate-limit.ts";
import { openRegistry, type RegistryFlags, rejectRegistryFlags, withRegistryOptions } from "../schemas/registry-options.ts";

/**
 * When the command falls behind --rate, it sends faster to make up for at most this much time. That covers late timers, and avoids a burst
 * after a pause in the input.
 */
const RATE_CATCH_UP_MS = 100;

interface Options extends ClusterFlags, RegistryFlags, InputOptions {
  dryRun: boolean;
  file: string[];
  header: string[];
  partition?: string;
  rate?: string;
  acks: "all" | "1" | "0";
  compression: "none" | "gzip" | "snappy" | "lz4" | "zstd";
  linger: string;
  printOffsets: boolean;
}

const examples = `
Examples:
  tail -f app.log | ottla produce logs
  ottla produce users -k '\\t' -f users.tsv                            key, tab, value
  ottla consume orders --json | ottla produce copy --format json      a copy, including keys, headers and timestamps
  ottla produce people --format csv --key-column id -f people.csv     {"id":"1","name":"Ann"} with the key 1
  ottla produce payments --encode -f payments.jsonl                   JSON, stored as Avro, Protobuf or JSON Schema`;

export function produceCommand(context: CommandContext): Command {
  return withRegistryOptions(withClusterOptions(new Command("produce")))
    .argument("<topic>")
    .option("-f, --file <path>", "instead of standard input, may be repeated; - is standard input", collectRepeated, [])
    .addOption(
      new Option(
        "--format <format>",
        'line: the line is the value; json: {"key": …, "value": …, "headers": …, "timestamp": …}, or objects that are values themselves; json-records: every object is such a record; json-values: every object is a value; csv: each row becomes a JSON object',
      )
        .choices(inputFormats)
        .default("line"),
    )
    .option("-k, --key-separator <text>", "lines are key, separator, value; \\t is a tab")
    .option("--key-column <name>", "the CSV column that is also used as the key")
    .option("--columns <names>", "names for CSV without a header: id,name,…")
    .option("--header-row", "the first row of CSV is a header, even if it looks like data or --columns gives other names")
    .option("--delimiter <text>", "text between the columns of CSV (default: whichever of , ; tab and | the first row has)")
    .option("--no-quotes", "treat quotes in CSV as ordinary characters")
    .option("--numbers", "write CSV columns that contain only numbers as JSON numbers; reads each file twice")
    .option("--no-numbers", "write all CSV cells as strings (the default), and print no hint about --numbers")
    .addOption(
      new Option("--decimal <mark>", "how CSV writes numbers: point for 1,200.50, comma for 1.200,50 (default: as the file shows)").choices(
        ["point", "comma"],
      ),
    )
    .addOption(
      new Option(
        "--timestamps <which>",
        "now: JSON records get the current time; keep: they keep theirs, even if retention deletes them at once (default: they keep theirs, and such records are rejected)",
      ).choices(["now", "keep"]),
    )
    .option("--repartition", "ignore the partitions that JSON records name, so that their keys choose")
    .option("--encoding <name>", "encoding of the input, such as windows-1252 (default: UTF-8, or what its byte-order mark says)")
    .option(
      "--lines <numbers>",
      "only records that begin on these lines, such as 1002- or 5,9-12,20-; counted through all files; each item of a JSON list counts as at least one line",
    )
    .option("-H, --header <name=value>", "on every record, may be repeated", collectRepeated, [])
    .option("-p, --partition <number>", "send all records to this partition")
    .option("--rate <records>", "the maximum number of records per second")
    .addOption(
      new Option("--acks <acks>", "which replicas must have a record before it counts as written: all in sync, the leader, none")
        .choices(["all", "1", "0"])
        .default("all"),
    )
    .addOption(new Option("-z, --compression <codec>").choices(["none", "gzip", "snappy", "lz4", "zstd"]).default("none"))
    .option("--linger <ms>", "how long a batch waits for more records", "5")
    .option("--print-offsets", "one line for each record: topic, partition, offset", false)
    .option("--dry-run", "read and validate the input, and write nothing", false)
    .optionsGroup("Options for schemas:")
    .option("--encode", "validate and encode values by the latest schema of TOPIC-value, and keys by that of TOPIC-key if it exists")
    .option("--value-schema <schema>", "encode values by this one: a subject, subject@version or an id")
    .option("--key-schema <schema>", "likewise for keys")
    .option("--value-message <name>", "the Protobuf message of values (default: the first of the schema)")
    .option("--key-message <name>", "likewise for keys")
    .option("--ids-in-headers", "put the ids of schemas into headers, not before the bytes")
    .addHelpText("after", examples)
    .action(async (topic: string, options: Options, command: Command) => {
      const cluster = clusterOptions(options, context);
      const encoding = encodingOf(options);
      const isDefault = command.getOptionValueSource("format") === "default";
      // Commander gives --no-quotes a default.
      const given = { ...options, quotes: options.quotes === false ? false : undefined };
      const format: InputFormat = {
        ...inputFormatOf(given, encoding !== null, (name) => `--${name}`),
        isDefault,
        headers: [...parseKeyValues("--header", options.header)],
        partition: options.partition === undefined ? undefined : parseWholeNumber("--partition", options.partition, 0),
      };
      if (encoding === null) rejectRegistryFlags(options, "without --encode");
      if (options.acks === "0") rejectWithoutEffect({ "print-offsets": options.printOffsets }, "with --acks 0, which gets no offsets");
      const rateLimit = new RateLimit(
        options.rate === undefined ? undefined : parseWholeNumber("--rate", options.rate, 1),
        RATE_CATCH_UP_MS,
      );
      const lingerMs = parseAmount("--linger", options.linger, "milliseconds", 0, 60_000);
      if (options.file.length === 0 || options.file.includes(STANDARD_INPUT)) throwIfStdinIsDirectory();
      const encoder = encoding && (await RecordEncoder.open(await openRegistry(options, cluster), topic, encoding, context.signal));
      const read = (ottla: Ottla, signal: AbortSignal, pass: Pass): AsyncIterable<InputRecord> =>
        importRecords(options.file, format, {
          admin: ottla.admin(),
          topic,
          mayCreateTopic: pass === "writing",
          connectionFlags: repeatedFlags(options, cluster),
          clock: nodeClock,
          signal,
          onWarning: (text) => (pass === "checking" ? undefined : context.terminal.error(text)),
        });
      const isCompressed = options.compression !== "none";
      if (options.dryRun) return dryRun({ topic, read, encoder, cluster, isCompressed });
      await withClient(cluster, async (ottla) => {
        const isRepeatable = options.file.length > 0 && (await Promise.all(options.file.map(isRereadable))).every(Boolean);
        if (isRepeatable) await checkFiles(ottla, { topic, read, encoder, cluster, isCompressed });
        await using producer = ottla.producer({
          acks: options.acks === "all" ? "all" : options.acks === "1" ? 1 : 0,
          compression: options.compression,
          lingerMs,
          deliveryTimeoutMs: cluster.timeoutMs,
        });
        await produceAll({
          ottla,
          producer,
          topic,
          format,
          encoder,
          rateLimit,
          lingerMs,
          read,
          isRepeatable,
          printOffsets: options.printOffsets,
          cluster,
          context,
        });
      });
    });
}

/** `checking` comes before `writing`, which shows the warnings. */
type Pass = "dry-run" | "checking" | "writing";

interface ProduceJob {
  readonly ottla: Ottla;
  readonly producer: Producer;
  readonly topic: string;
  readonly format: InputFormat;
  readonly encoder: RecordEncoder | null;
  readonly rateLimit: RateLimit;
  readonly lingerMs: number;
  readonly read: (ottla: Ottla, signal: AbortSignal, pass: Pass) => AsyncIterable<InputRecord>;
  /** Whether the input can be read again, as regular files can. */
  readonly isRepeatable: boolean;
  readonly printOffsets: boolean;
  readonly cluster: ClusterOptions;
  readonly context: CommandContext;
}

type CheckJob = Pick<ProduceJob, "topic" | "read" | "encoder" | "cluster"> & { readonly isCompressed: boolean };

/** Reads files whole before any of their records is written, so that a corrected file can be loaded without duplicates.
 * @throws InputError */
async function checkFiles(ottla: Ottla, { topic, read, encoder, cluster, isCompressed }: CheckJob): Promise<void> {
  const { terminal, signal } = cluster.context;
  using progress = new ProgressLine(terminal, "Checking the input");
  try {
    const check = await recordCheckOf(ottla.admin(), topic, { isCompressed, signal });
    for await (const input of read(ottla, signal, "checking")) {
      const record = encoder === null ? input.record : await encoder.encode(input);
      check(input.line, record);
      progress.add(1, sizeOf(record));
    }
  } catch (error) {
    if (error instanceof InputError) throw new InputError(`${error.message}\nNothing was written`, { cause: error });
    throw error;
  } finally {
    progress.end();
  }
}

/** Validates the input, also against the topic's settings if the cluster can be reached. */
async function dryRun(job: CheckJob): Promise<void> {
  const { topic, cluster, isCompressed } = job;
  const { terminal, signal } = cluster.context;
  const check = await withClient(cluster, (ottla) => recordCheckOf(ottla.admin(), topic, { isCompressed, signal })).catch(
    (error: Error) => {
      signal.throwIfAborted();
      terminal.error(`Sizes and keys are not checked against the settings of ${topic}: ${error.message}\n`);
      return null;
    },
  );
  await withClientUnchecked(cluster, (ottla) => validateAll(ottla, job, check));
}

/** Reads and encodes the input until its end or the first failure. */
async function validateAll(ottla: Ottla, job: CheckJob, check: ((line: number, record: OutgoingRecord) => void) | null): Promise<void> {
  const { terminal, signal } = job.cluster.context;
  let valid = 0;
  for await (const input of job.read(ottla, signal, "dry-run")) {
    const record = job.encoder === null ? input.record : await job.encoder.encode(input);
    check?.(input.line, record);
    valid++;
  }
  if (job.cluster.json) return showJson(terminal, { topic: job.topic, acknowledged: 0, valid });
  terminal.error(`${formatCount(valid)} ${valid === 1 ? "record is" : "records are"} valid; nothing was written\n`);
}

/** After SIGINT the command waits this long for acknowledgements. */
const INTERRUPTED_FLUSH_MS = 2_000;

/** Sends the input until its end, the first failure or SIGINT. Then waits for the outcome of every record that was sent, and reports it. */
async function produceAll(job: ProduceJob): Promise<void> {
  const { ottla, producer, topic, format, encoder, rateLimit, printOffsets, cluster, context } = job;
  const { terminal, signal } = context;
  using progress = new ProgressLine(terminal, `Producing to ${topic}`);
  // When no record has been acknowledged for some seconds, this tells the user why. `begin` and `end` count the records that wait for an
  // acknowledgement.
  using stall = new StallNotice(
    terminal,
    topic,
    () => describeUnresponsiveBrokers(ottla.admin(), signal),
    () => ottla.context.cluster.progress.roundTripMs,
  );
  const inFlight = new InFlight(nodeClock, { lingerMs: job.lingerMs });
  // Tracks which input lines were not stored, so that an error can say how to resume.
  const unsent = new UnsentLines(format.lines);
  // Aborts at the first failure to read or send a record, with that error as its reason.
  const failed = new AbortController();
  const onInterrupt = (): void => {
    stall[Symbol.dispose]();
    void producer.close({ timeoutMs: INTERRUPTED_FLUSH_MS });
  };
  signal.addEventListener("abort", onInterrupt, { once: true });
  let acknowledged = 0;
  /** The number of records whose send failed with an unknown outcome. */
  let maybeStored = 0;
  const onDelivered = async (record: OutgoingRecord, metadata: RecordMetadata): Promise<void> => {
    acknowledged += 1;
    stall.end("acknowledged");
    progress.add(1, sizeOf(record));
    if (printOffsets) await terminal.write(`${metadata.topic} ${metadata.partition} ${metadata.offset}\n`);
  };
  try {
    for await (const input of job.read(ottla, AbortSignal.any([signal, failed.signal]), "writing")) {
      const { line } = input;
      const record = encoder === null ? input.record : await encoder.encode(input);
      stall.begin();
      const pause = rateLimit.waitForTurn(signal);
      if (pause !== null) await pause;
      await inFlight.waitForRoom();
      if (signal.aborted || failed.signal.aborted) break;
      const transfer = inFlight.add(record);
      unsent.sent(input);
      void producer
        .send(topic, record, { alwaysWaits: true })
        .then((metadata) => onDelivered(record, metadata))
        .catch((error: Error | ProduceError) => {
          const outcome = "outcome" in error ? error.outcome : "not-appended";
          if (outcome === "unknown") maybeStored += 1;
          unsent.failed(line, outcome);
          stall.end("failed");
          failed.abort(error);
        })
        .finally(() => inFlight.settle(transfer));
    }
  } catch (error) {
    failed.abort(error);
  }
  await producer.flush();
  await inFlight.waitUntilEmpty();
  progress.end();
  await report(acknowledged, progress.elapsedMs, topic, cluster, context);
  // After SIGINT no failure is thrown: closing the producer fails the records that are still waiting. If no record was acknowledged, there
  // is no advice on how to resume.
  if (!signal.aborted && failed.signal.aborted) throw acknowledged > 0 ? withAdvice(failed.signal.reason, unsent) : failed.signal.reason;
  if (signal.aborted && maybeStored > 0)
    terminal.error(`${formatCount(maybeStored)} more were sent and not acknowledged by then: it is unknown whether they are stored\n`);
  if (signal.aborted && acknowledged > 0 && job.isRepeatable) terminal.error(`Interrupted. ${unsent.resumeAdvice()}\n`);
}

/**
 * Appends advice on how to send the rest of the input. Only errors that stop at a record get it: an InputError, a ProduceError, which has
 * an `outcome`, or a failure of the schema registry.
 */
function withAdvice(error: unknown, unsent: UnsentLines): unknown {
  const isAboutRecord =
    error instanceof InputError || (error instanceof Error && ("outcome" in error || error.name === "SchemaRegistryError"));
  return isAboutRecord ? new InputError(`${error.message}\n${unsent.resumeAdvice()}`, { cause: error }) : error;
}

function sizeOf({ key, value }: OutgoingRecord): number {
  return (key?.length ?? 0) + (value?.length ?? 0);
}

async function report(
  records: number,
  elapsedMs: number,
  topic: string,
  { json }: ClusterOptions,
  { terminal }: CommandContext,
): Promise<void> {
  if (json) return showJson(terminal, { topic, acknowledged: records, elapsedMs: Math.round(elapsedMs) });
  terminal.error(`${counted(records, "record")} acknowledged in ${topic} in ${formatDuration(elapsedMs)}\n`);
}
