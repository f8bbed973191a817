import { Ottla, type Producer } from "@ottla/client";
import { delay, type Host, messageOf, type Random } from "@ottla/host";
import type { ClusterAccess } from "../cluster/cluster.ts";
import type { Recorder } from "../history/recorder.ts";
import type { Trace } from "../trace.ts";
import { damagedOffsetsOf } from "./damaged-offsets.ts";

export interface ProgramOptions {
  readonly name: string;
  readonly host: Host;
  readonly access: ClusterAccess;
  readonly random: Random;
  /**
   * Records the history of requests and results that is checked after the run. The history identifies each partition by one number across
   * all topics (`recorder.partition`); the callbacks below get that number.
   */
  readonly recorder: Recorder;
  /** Provides the loggers of the simulation. */
  readonly trace: Trace;
  readonly topic: string;
  readonly partitions: number;
  /** The mean time between two bursts of sends. */
  readonly paceMs: number;
  /** The rack of the program; empty for none. */
  readonly rack: string;
  /** Called when a send begins.
   * @returns a function to call when the send has succeeded or failed */
  onSent(partition: number): () => void;
  /** Called when a record was acknowledged. */
  onAcknowledged(partition: number, offset: number, invokedMs: number): void;
  /** The index of the entry in the controllers' log that set a config value, given as `name=value`. */
  configIndexOf(setting: string): number | undefined;
  /** Called when a reader has received a record. */
  onRead(partition: number, offset: number): void;
}

/** The consumer group of the readers. */
export const READER_GROUP = "readers";

/** A simulated client program that sends, reads and commits like an application. It records every request and its result. */
export class Program {
  readonly #options: ProgramOptions;
  readonly #ottla: Ottla;
  readonly #running: Promise<void>[] = [];
  readonly #stop = new AbortController();
  /** How often the program got each error, by its text. */
  readonly errors = new Map<string, number>();
  #inFlight = 0;

  constructor(options: ProgramOptions) {
    this.#options = options;
    const { host, access, name, trace } = options;
    this.#ottla = new Ottla({ host, ...access, clientId: name, logger: trace.logger(name), requestTimeoutMs: 10_000 });
  }

  /** Starts sending.
   * @param o.reads whether the program also consumes the topic
   * @param o.commits whether it also makes admin calls: it commits and fetches offsets, lists end offsets and changes a topic setting */
  start({ reads, commits }: { reads: boolean; commits: boolean }): void {
    this.#running.push(this.#produce());
    if (reads) this.#running.push(this.#read());
    if (commits) this.#running.push(this.#commit(), this.#listEndOffsets(), this.#changeSetting());
  }

  /** Stops the program and waits for the results of all requests. */
  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#running);
    await this.#ottla.close();
  }

  get #stopped(): boolean {
    return this.#stop.signal.aborted;
  }

  async #produce(): Promise<void> {
    const { random, host, paceMs, partitions, name } = this.#options;
    const producer = this.#ottla.producer({ lingerMs: 2, deliveryTimeoutMs: 120_000 });
    let sequence = 0;
    while (!this.#stopped) {
      const burst = 1 + random.below(4);
      for (let count = 0; count < burst && this.#inFlight < 200; count += 1) {
        this.#inFlight += 1;
        void this.#send(producer, `${name}-${sequence}`, sequence, random.below(partitions)).finally(() => (this.#inFlight -= 1));
        sequence += 1;
      }
      await delay(host.clock, (paceMs * (50 + random.below(100))) / 100);
    }
    await producer.close();
  }

  async #send(producer: Producer, value: string, sequence: number, partition: number): Promise<void> {
    const { recorder, topic, name, onSent, onAcknowledged, random, host } = this.#options;
    const historyPartition = recorder.partition(topic, partition);
    const text = value.padEnd(20 + random.below(100), ".");
    const invokedMs = host.clock.monotonicMs();
    const recordResult = recorder.beginSend(name, sequence, historyPartition, text);
    const onSendEnded = onSent(historyPartition);
    try {
      const { offset } = await producer.send(topic, { value: text, partition });
      recordResult("ok", offset);
      onAcknowledged(historyPartition, offset, invokedMs);
    } catch (error) {
      this.#failed("send", error);
      recordResult(certainlyNotAppended(error) ? "fail" : "unknown", -1);
    } finally {
      onSendEnded();
    }
  }

  /** Reads all records. From time to time the consumer is closed and a new one continues at the committed offsets. */
  async #read(): Promise<void> {
    const { recorder, topic, name, random, host, rack, onRead } = this.#options;
    /** Damaged offsets that the next consumer skips. */
    let damaged: ReturnType<typeof damagedOffsetsOf> = null;
    // `assignment` numbers the consumers, so that the history shows where the reader restarted and its offsets may jump.
    for (let assignment = 1; !this.#stopped; assignment += 1) {
      const consumer = this.#ottla.consumer({
        assign: [topic],
        group: READER_GROUP,
        offsetReset: "earliest",
        autoCommit: true,
        rack,
        signal: this.#stop.signal,
      });
      try {
        if (damaged !== null) await consumer.seek({ topic, partition: damaged.partition }, damaged.untilOffset);
        damaged = null;
        const endAtMs = host.clock.monotonicMs() + 5_000 + random.below(20_000);
        for await (const batch of consumer.batches()) {
          const partition = recorder.partition(topic, batch.partition);
          for (const { offset, value } of batch.records) {
            onRead(partition, offset);
            recorder.read({ reader: name, assignment, partition, offset, value: value === null ? "" : Buffer.from(value).toString() });
          }
          if (host.clock.monotonicMs() > endAtMs) break;
        }
      } catch (error) {
        this.#failed("read", error);
        damaged = damagedOffsetsOf(error);
        await delay(host.clock, 200);
      } finally {
        await consumer.close().catch((error: unknown) => this.#failed("close the consumer", error));
      }
    }
  }

  /** Commits rising offsets to a group of its own, which has the program's name, and fetches them again. */
  async #commit(): Promise<void> {
    const { recorder, topic, name, random, host, partitions } = this.#options;
    const admin = this.#ottla.admin();
    for (let offset = 1; !this.#stopped; offset += 1) {
      const partition = random.below(partitions);
      const historyPartition = recorder.partition(topic, partition);
      const recordCommit = recorder.beginCommit("commit", name, historyPartition, offset);
      try {
        await admin.commitGroupOffsets(name, [{ topic, partition, offset }]);
        recordCommit("ok", offset);
      } catch (error) {
        this.#failed("commit", error);
        recordCommit("unknown", offset);
      }
      await delay(host.clock, 300 + random.below(600));
      // The kind "committed" records a fetch of the committed offset; -1 because the offset is not known yet.
      const recordFetch = recorder.beginCommit("committed", name, historyPartition, -1);
      try {
        const [found] = await admin.fetchGroupOffsets(name, [{ topic, partition }]);
        recordFetch("ok", found?.offset ?? -1);
      } catch (error) {
        this.#failed("fetch a commit", error);
        recordFetch("unknown", -1);
      }
    }
  }

  /** Asks regularly for the end offsets of partitions. */
  async #listEndOffsets(): Promise<void> {
    const { recorder, topic, random, host, partitions } = this.#options;
    const admin = this.#ottla.admin();
    while (!this.#stopped) {
      await delay(host.clock, 300 + random.below(700));
      const partition = random.below(partitions);
      const invokedMs = recorder.now();
      try {
        const [found] = await admin.listOffsets([{ topic, partition, at: "latest" }]);
        // Adds the end offset that the broker reported to the history.
        if (found !== undefined) recorder.recordEndOffset(recorder.partition(topic, partition), invokedMs, found);
      } catch (error) {
        this.#failed("list offsets", error);
      }
    }
  }

  /** Changes a setting of the topic regularly, each time to a new value. */
  async #changeSetting(): Promise<void> {
    const { recorder, topic, random, host, configIndexOf } = this.#options;
    const admin = this.#ottla.admin();
    // The values of retention.ms are so high that retention removes nothing during a run.
    for (let value = 1_000_000_000; !this.#stopped; value += 1) {
      await delay(host.clock, 1_000 + random.below(3_000));
      const invokedMs = recorder.now();
      try {
        await admin.alterConfigs([{ resource: { topic }, set: { "retention.ms": String(value) } }]);
        const index = configIndexOf(`retention.ms=${value}`);
        if (index === undefined) throw new Error(`retention.ms=${value} was acknowledged, but no controller has replayed it`);
        recorder.recordMetadataChange(`${topic} retention.ms`, index, invokedMs);
      } catch (error) {
        this.#failed("alter a setting", error);
      }
    }
  }

  #failed(what: string, error: unknown): void {
    const text = `${what}: ${messageOf(error)}`;
    this.errors.set(text, (this.errors.get(text) ?? 0) + 1);
    this.#options.trace.logger(this.#options.name).warn({ err: error }, `Could not ${what}`);
  }
}

/** Whether the error of a send guarantees that the record is not in the log. */
export function certainlyNotAppended(error: unknown): boolean {
  return error instanceof Error && "outcome" in error && error.outcome === "not-appended";
}
