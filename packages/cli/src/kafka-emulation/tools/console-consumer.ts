import type { Consumer, ConsumerRecord, Ottla, ReceivedRecord, SeekTarget } from "@ottla/client";
import { parseProperties } from "@ottla/settings";
import { UsageError } from "../../exit-codes.ts";
import type { CommandContext } from "../../invocation.ts";
import { parseKeyValues, parseWholeNumber } from "../../option-values.ts";
import { waitForTopics } from "../../records/wait-for-topics.ts";
import { readSettingsFile } from "../../text-files.ts";
import { connectionOptions, withCluster } from "./connection.ts";
import { ToolOptions } from "./options.ts";

/**
 * The options of Kafka's tool. "values" marks a repeatable option; `instead` marks an unsupported one and says what to use in its place.
 */
const optionTable = {
  ...connectionOptions,
  topic: "value",
  include: "value",
  whitelist: "value",
  "from-beginning": "flag",
  "max-messages": "value",
  "timeout-ms": "value",
  group: "value",
  partition: "value",
  offset: "value",
  property: "values",
  "formatter-property": "values",
  "consumer-property": "values",
  "command-property": "values",
  "consumer.config": "value",
  "isolation-level": "value",
  "skip-message-on-error": "flag",
  "enable-systest-events": "flag",
  "key-deserializer": "value",
  "value-deserializer": "value",
  formatter: { instead: "ottla consume --json shows records with all their parts" },
} as const;

/** The formatter properties that each switch on one part of a record, in the order in which the parts are printed. */
const parts = ["print.timestamp", "print.partition", "print.offset", "print.headers", "print.key", "print.value"] as const;
const properties: readonly string[] = [...parts, "key.separator", "line.separator", "headers.separator", "null.literal"];

/** Emulates kafka-console-consumer: prints records until it is stopped, or has printed as many as asked for. */
export async function consoleConsumer(args: readonly string[], context: CommandContext): Promise<void> {
  const options = new ToolOptions(args, optionTable);
  const show = formatOf(parseKeyValues("--property", [...options.all("property"), ...options.all("formatter-property")]));
  const file = options.get("command-config") ?? options.get("consumer.config");
  const inFile = file === undefined ? [] : parseProperties(await readSettingsFile(file));
  const settings = new Map([
    // Ignoring this setting would print the records of aborted transactions.
    ...inFile.flatMap(({ name, value }) => (name === "isolation.level" ? [[name, value.trim()] as const] : [])),
    ...parseKeyValues("--consumer-property", [...options.all("consumer-property"), ...options.all("command-property")]),
  ]);
  // A deserializer must be Java's StringDeserializer, or not be given.
  for (const option of ["key-deserializer", "value-deserializer"])
    if (!/StringDeserializer$|^$/.test(options.get(option) ?? ""))
      throw new UsageError(
        `--${option} ${options.get(option)} is not supported: records are printed as text; ottla consume --json shows every byte`,
      );
  // A negative number means no limit.
  const [maxMessages, idleMs] = ["max-messages", "timeout-ms"].map((name) => {
    const text = options.get(name);
    return text === undefined || Number(text) < 0 ? undefined : parseWholeNumber(`--${name}`, text, 0);
  });
  let count = 0;
  await withCluster(options, context, async (ottla) => {
    const idle = new AbortController();
    const signal = AbortSignal.any([context.signal, idle.signal]);
    const startIdleTimer = (): NodeJS.Timeout | undefined => (idleMs === undefined ? undefined : setTimeout(() => idle.abort(), idleMs));
    let timer = startIdleTimer();
    try {
      if (maxMessages === 0) return;
      await using consumer = await openConsumer(ottla, options, { settings, maxMessages, signal }, context);
      for await (const record of consumer) {
        clearTimeout(timer);
        await context.terminal.write(show(record));
        count += 1;
        timer = startIdleTimer();
      }
    } catch (error) {
      if (!idle.signal.aborted) throw error;
    } finally {
      clearTimeout(timer);
    }
  });
  context.terminal.error(`Processed a total of ${count} messages\n`);
}

async function openConsumer(
  ottla: Ottla,
  options: ToolOptions,
  {
    settings,
    maxMessages,
    signal,
  }: { readonly settings: ReadonlyMap<string, string>; readonly maxMessages: number | undefined; readonly signal: AbortSignal },
  context: CommandContext,
): Promise<Consumer<ReceivedRecord>> {
  const group = options.get("group") ?? settings.get("group.id");
  const isolation =
    (options.get("isolation-level") ?? settings.get("isolation.level")) === "read_committed" ? "read_committed" : "read_uncommitted";
  const isFromBeginning = options.has("from-beginning") || settings.get("auto.offset.reset") === "earliest";
  const common = {
    isolation,
    signal,
    includesSentBack: true,
    ...(maxMessages === undefined ? {} : { count: maxMessages }),
    offsetReset: isFromBeginning ? "earliest" : "latest",
  } as const;
  const pattern = options.get("include") ?? options.get("whitelist");
  const topics = pattern === undefined ? [options.required("topic")] : new RegExp(`^(?:${pattern.replaceAll(",", "|")})$`);
  if (group !== undefined && !options.has("partition")) return ottla.consumer({ ...common, group, topics });
  // Without a group, or with --partition, the consumer assigns the partitions to itself.
  const names = topics instanceof RegExp ? (await ottla.admin().listTopics({ signal })).filter((name) => topics.test(name)) : topics;
  await waitForTopics(ottla, names, { ...context, signal });
  const partition = options.get("partition");
  if (partition === undefined) return ottla.consumer({ ...common, assign: names });
  const offset = options.get("offset") ?? (isFromBeginning ? "earliest" : "latest");
  const start: SeekTarget =
    offset === "earliest" ? "beginning" : offset === "latest" ? "end" : { offset: parseWholeNumber("--offset", offset, 0) };
  return ottla.consumer({
    ...common,
    assign: names.map((topic) => ({ topic, partition: parseWholeNumber("--partition", partition, 0), offset: start })),
  });
}

/** Returns a function that formats a record as one line, as Kafka's DefaultMessageFormatter writes it. */
function formatOf(given: ReadonlyMap<string, string>): (record: ConsumerRecord) => Buffer {
  const unknown = [...given.keys()].find((name) => !properties.includes(name));
  if (unknown !== undefined)
    throw new UsageError(`--property ${unknown} is not supported; the supported properties are ${properties.join(", ")}`);
  const text = (name: string, otherwise: string): Buffer =>
    Buffer.from((given.get(name) ?? otherwise).replaceAll("\\t", "\t").replaceAll("\\n", "\n"));
  const [separator, end, absent] = [text("key.separator", "\t"), text("line.separator", "\n"), text("null.literal", "null")];
  const betweenHeaders = text("headers.separator", ",").toString();
  // By default only the value is printed.
  const shown = parts.filter((part) => (given.get(part) ?? String(part === "print.value")) === "true");
  const write: Readonly<Record<(typeof parts)[number], (record: ConsumerRecord) => Uint8Array>> = {
    "print.timestamp": ({ timestamp }) => Buffer.from(timestamp < 0 ? "NO_TIMESTAMP" : `CreateTime:${timestamp}`),
    "print.partition": ({ partition }) => Buffer.from(`Partition:${partition}`),
    "print.offset": ({ offset }) => Buffer.from(`Offset:${offset}`),
    "print.headers": ({ headers }) =>
      headers.length === 0
        ? Buffer.from("NO_HEADERS")
        : Buffer.from(
            headers.map(({ key, value }) => `${key}:${value === null ? "null" : Buffer.from(value).toString()}`).join(betweenHeaders),
          ),
    "print.key": ({ key }) => key ?? absent,
    "print.value": ({ value }) => value ?? absent,
  };
  return (record) =>
    Buffer.concat([...shown.flatMap((part, at) => (at === 0 ? [write[part](record)] : [separator, write[part](record)])), end]);
}
