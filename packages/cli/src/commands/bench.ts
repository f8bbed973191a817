import { randomBytes } from "node:crypto";
import type { Ottla, Producer } from "@ottla/client";
import { Command } from "commander";
import { UsageError } from "../exit-codes.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient, withClusterOptions } from "../invocation.ts";
import { parseAmount, parseWholeNumber } from "../option-values.ts";
import { ProgressLine } from "../output/progress.ts";
import { showJson } from "../output/show.ts";
import { formatBytes, formatCount } from "../output/size.ts";
import { LatencyHistogram } from "../records/latencies.ts";
import { RateLimit } from "../records/rate-limit.ts";

interface Options extends ClusterFlags {
  topic?: string;
  records: string;
}

const DEFAULT_TOPIC = "ottla-bench";

/** Records sent and not yet acknowledged: enough to fill batches, and few enough that the latency is not mostly waiting in the buffer. */
const maxInFlight = 16_384;

export function benchCommand(context: CommandContext): Command {
  return new Command("bench").addCommand(produceBench(context)).addCommand(consumeBench(context));
}

function produceBench(context: CommandContext): Command {
  return withClusterOptions(new Command("produce"))
    .description("write records as fast as they are acknowledged, or at a rate")
    .argument("[topic]", `created with six partitions if it is missing (default: ${DEFAULT_TOPIC})`)
    .option("-t, --topic <name>", "the same as the argument")
    .option("-n, --records <count>", "the number of records", "1000000")
    .option("-s, --size <bytes>", "size of each value", "1024")
    .option("--rate <records>", "the maximum number of records per second")
    .option("--linger <ms>", "how long a batch waits for more records", "5")
    .option("--warmup <records>", "records to send before the measurement starts", "0")
    .action(async (topicArg: string | undefined, options: Options & { size: string; rate?: string; linger: string; warmup: string }) => {
      const cluster = clusterOptions(options, context);
      const topic = topicOf(topicArg, options);
      const records = parseWholeNumber("--records", options.records, 1);
      const size = parseAmount("--size", options.size, "bytes", 1, 64 * 1024 * 1024);
      const rate = options.rate === undefined ? undefined : parseWholeNumber("--rate", options.rate, 1);
      const lingerMs = parseAmount("--linger", options.linger, "milliseconds", 0, 60_000);
      const warmup = parseWholeNumber("--warmup", options.warmup, 0);
      await withClient(cluster, async (ottla) => {
        await ensureTopic(ottla, topic);
        await using producer = ottla.producer({ lingerMs });
        const load = { producer, topic, size };
        if (warmup > 0) await produce({ ...load, records: warmup }, new RateLimit(rate), context);
        const { elapsedMs, latencies, sent } = await produce({ ...load, records }, new RateLimit(rate), context);
        await report(context, cluster.json, {
          what: "produced",
          records: sent,
          bytes: sent * size,
          elapsedMs,
          latencyMs: latencies.summary(),
        });
      });
    });
}

function consumeBench(context: CommandContext): Command {
  return withClusterOptions(new Command("consume"))
    .description("read a topic from its beginning")
    .argument("[topic]", `default: ${DEFAULT_TOPIC}`)
    .option("-t, --topic <name>", "the same as the argument")
    .option("-n, --records <count>", "the number of records", "1000000")
    .action(async (topicArg: string | undefined, options: Options) => {
      const topic = topicOf(topicArg, options);
      const cluster = clusterOptions(options, context);
      const count = parseWholeNumber("--records", options.records, 1);
      await withClient(cluster, async (ottla) => {
        await using consumer = ottla.consumer({
          assign: [{ topic, offset: "beginning" }],
          until: "end",
          count,
          signal: context.signal,
        });
        using progress = new ProgressLine(context.terminal, `Reading ${topic}`, count);
        let records = 0;
        let bytes = 0;
        for await (const batch of consumer.batches()) {
          const size = batch.records.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
          records += batch.records.length;
          bytes += size;
          progress.add(batch.records.length, size);
        }
        progress.end();
        await report(context, cluster.json, { what: "consumed", records, bytes, elapsedMs: progress.elapsedMs });
      });
    });
}

function topicOf(topicArg: string | undefined, { topic }: Options): string {
  if (topicArg !== undefined && topic !== undefined && topicArg !== topic)
    throw new UsageError(`The topic is given twice, as ${topicArg} and with --topic ${topic}; give one of them`);
  return topicArg ?? topic ?? DEFAULT_TOPIC;
}

interface Load {
  readonly producer: Producer;
  readonly topic: string;
  readonly records: number;
  readonly size: number;
}

async function produce(
  { producer, topic, records, size }: Load,
  rateLimit: RateLimit,
  { terminal, signal }: CommandContext,
): Promise<{ elapsedMs: number; latencies: LatencyHistogram; sent: number }> {
  using progress = new ProgressLine(terminal, `Producing to ${topic}`, records);
  const latencies = new LatencyHistogram();
  // Each value is a slice of these random bytes, from one of 4096 start positions: equal values would compress better than real data.
  const pool = randomBytes(size + 4096);
  let inFlight = 0;
  let sent = 0;
  let failure: Error | undefined;
  let wake = (): void => {};
  const failed = (error: Error): void => {
    failure ??= error;
    inFlight -= 1;
    wake();
  };
  while (sent < records && !signal.aborted && !failure) {
    const pause = rateLimit.waitForTurn(signal);
    if (pause !== null) await pause;
    if (inFlight >= maxInFlight) await new Promise<void>((resolve) => (wake = resolve));
    const at = sent % 4096;
    const startMs = performance.now();
    inFlight += 1;
    sent += 1;
    producer.send(topic, { value: pool.subarray(at, at + size) }, { alwaysWaits: true }).then(() => {
      latencies.add(performance.now() - startMs);
      progress.add(1, size);
      inFlight -= 1;
      wake();
    }, failed);
  }
  await producer.flush();
  if (failure) throw failure;
  return { elapsedMs: progress.elapsedMs, latencies, sent };
}

async function ensureTopic(ottla: Ottla, name: string): Promise<void> {
  const admin = ottla.admin();
  if (!(await admin.listTopics()).includes(name)) await admin.createTopic({ name, partitions: 6 });
}

interface Result {
  readonly what: string;
  readonly records: number;
  readonly bytes: number;
  readonly elapsedMs: number;
  readonly latencyMs?: { readonly p50: number; readonly p99: number; readonly max: number };
}

async function report({ terminal }: CommandContext, json: boolean, { what, records, bytes, elapsedMs, latencyMs }: Result): Promise<void> {
  const perSecond = (records * 1000) / elapsedMs;
  if (json)
    return showJson(terminal, {
      what,
      records,
      bytes,
      elapsedMs: Math.round(elapsedMs),
      recordsPerSecond: Math.round(perSecond),
      ...(latencyMs ? { latencyMs } : {}),
    });
  const latency = latencyMs ? `, latency p50 ${latencyMs.p50} ms, p99 ${latencyMs.p99} ms, max ${latencyMs.max} ms` : "";
  await terminal.write(
    `${formatCount(records)} records ${what}: ${formatCount(perSecond)}/s, ${formatBytes((bytes * 1000) / elapsedMs)}/s${latency}\n`,
  );
}
