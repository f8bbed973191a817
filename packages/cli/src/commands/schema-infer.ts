import { writeFile } from "node:fs/promises";
import type { Ottla } from "@ottla/client";
import { Command, Option } from "commander";
import { UsageError } from "../exit-codes.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient, withClusterOptions } from "../invocation.ts";
import { parseWholeNumber } from "../option-values.ts";
import { formatCount } from "../output/size.ts";

interface InferFlags extends ClusterFlags {
  readonly type?: "json" | "avro";
  readonly count: string;
  readonly key?: boolean;
  readonly out?: string;
}

/** The sample is kept in memory. */
const MAX_SAMPLE_BYTES = 64 << 20;

export function inferCommand(context: CommandContext): Command {
  const command = new Command("infer")
    .description("draft a schema from the JSON records that a topic holds")
    .argument("<topic>")
    .addOption(new Option("--type <format>", "JSON Schema (the default, unless --out ends with .avsc) or Avro").choices(["json", "avro"]))
    .option("-n, --count <records>", "how many of the newest records to read", "1000")
    .option("--key", "draft the schema of the keys, not of the values")
    .option("-o, --out <file>", "write this new file instead of printing")
    .action((topic: string, flags: InferFlags) => infer(topic, flags, context));
  return withClusterOptions(command);
}

async function infer(topic: string, flags: InferFlags, context: CommandContext): Promise<void> {
  const { signal, terminal } = context;
  const count = parseWholeNumber("--count", flags.count, 1, 1_000_000);
  const part = flags.key ? "key" : "value";
  const sample = await withClient(clusterOptions(flags, context), (ottla) => readSample(ottla, topic, part, count, signal));
  const utf8 = new TextDecoder("utf-8", { fatal: true });
  const values = sample.flatMap((bytes): unknown[] => {
    try {
      return [JSON.parse(utf8.decode(bytes))];
    } catch {
      return [];
    }
  });
  if (sample.length === 0) throw new Error(`Topic "${topic}" has no records with a ${part} to draft a schema from`);
  if (values.length === 0) {
    const advice = sample.some((bytes) => bytes[0] === 0) ? `. They seem to have a schema already: try ottla schema pull ${topic}` : "";
    throw new Error(`None of the ${formatCount(sample.length)} ${part}s read from "${topic}" is JSON${advice}`);
  }

  const { inferAvroSchema, inferJsonSchema } = await import("@ottla/schemas/internal");
  const words = `${topic} ${flags.key ? "key" : ""}`.split(/[^A-Za-z\d]+/).map((word) => word.charAt(0).toUpperCase() + word.slice(1));
  const name = words.join("").replace(/^(?![A-Z])/, "Topic");
  const isAvro = flags.type === undefined ? flags.out?.endsWith(".avsc") : flags.type === "avro";
  const text = `${JSON.stringify(isAvro ? inferAvroSchema(values, { name }) : inferJsonSchema(values, { title: name }), null, 2)}\n`;
  if (flags.out === undefined) await terminal.write(text);
  else
    await writeFile(flags.out, text, { flag: "wx" }).catch((error: NodeJS.ErrnoException) => {
      // A draft is edited by hand afterwards.
      throw new UsageError(
        `Cannot write ${flags.out}: ${error.code === "EEXIST" ? "it exists; delete it, or name another file" : error.message}`,
      );
    });
  const skipped = values.length === sample.length ? "" : `; ${formatCount(sample.length - values.length)} more were not JSON`;
  terminal.error(`Drafted from ${formatCount(values.length)} ${part}s${skipped}. Review it before ottla schema register\n`);
}

/** About `count` of the newest records, from all partitions in proportion to their size. Tombstones are left out. */
async function readSample(ottla: Ottla, topic: string, part: "key" | "value", count: number, signal: AbortSignal): Promise<Uint8Array[]> {
  const admin = ottla.admin();
  const described = (await admin.describeTopics([topic], { signal })).flatMap(({ partitions }) => partitions);
  const offsets = (at: "earliest" | "latest"): ReturnType<typeof admin.listOffsets> =>
    admin.listOffsets(
      described.map(({ partition }) => ({ topic, partition, at })),
      { signal },
    );
  const [starts, ends] = await Promise.all([offsets("earliest"), offsets("latest")]);
  const partitions = starts.map(({ partition, offset }, at) => ({ partition, start: offset, end: ends[at]?.offset ?? offset }));
  const total = partitions.reduce((sum, { start, end }) => sum + end - start, 0);
  if (total === 0) return [];
  // One more offset, because the last may be a transaction's marker.
  const assign = partitions.map(({ partition, start, end }) => ({
    topic,
    partition,
    offset: Math.max(start, end - 1 - Math.ceil((count * (end - start)) / total)),
  }));
  const sample: Uint8Array[] = [];
  let bytes = 0;
  await using consumer = ottla.consumer({ assign, until: "end", offsetReset: "earliest", expectsDeletedRecords: true, signal });
  for await (const { records } of consumer.batches()) {
    for (const { [part]: data } of records) {
      if (data === null) continue;
      sample.push(Buffer.from(data));
      if ((bytes += data.length) > MAX_SAMPLE_BYTES) return sample;
    }
  }
  return sample;
}
