import type { ConsumerRecord, Topic } from "@ottla/client";
import { nodeHost } from "@ottla/host";
import { encodeField } from "@ottla/protocol";
import type { Stream } from "../dsl/stream.ts";
import { type Duration, toMs } from "../program/duration.ts";
import type { GlobalTable } from "../program/global-table.ts";
import { heldTopics } from "../program/held-topics.ts";
import { type Plan, planOf, type Program, type ProgramPart } from "../program/plan.ts";
import type { StreamRecord } from "../record.ts";
import type { DropReason, Step, TopicUse } from "../program/step.ts";
import type { Table } from "../dsl/table.ts";
import { Outbox, type Output } from "../task/outbox.ts";
import { Task } from "../task/task.ts";
import { GlobalValues } from "../program/global-values.ts";
import { MemoryState } from "../state/memory-state.ts";
import { LocalTime } from "./local-time.ts";

/**
 * A program may write to a topic that it also reads. `send` fails once a record has gone round such a loop this many times, because it may
 * never end.
 */
const MAX_LOOPS = 10_000;

export interface TestRecord<K> {
  readonly key?: K | null;
  /** By default the test's current time: the latest timestamp so far, plus any `advance` since then. */
  readonly timestamp?: number;
}

/** A topic that the program writes to. */
interface Sink {
  /** The codecs of the first step that writes to the topic. */
  readonly codecs: TopicUse;
  readonly records: StreamRecord<Uint8Array | null, Uint8Array | null>[];
}

/**
 * Runs a program without a cluster, one record at a time: each `send` resolves once the record is processed, with all records that follow
 * from it in other topics.
 *
 * ```ts
 * const test = testProgram(perMinute);
 * await test.send(orders, { country: "DE", total: 5 }, { timestamp: 1_000 });
 * expect(test.received("sales-per-minute")).toEqual([…]);
 * ```
 */
export function testProgram(program: Program): TestProgram {
  return new TestProgram(planOf(program));
}

export class TestProgram {
  /** How many records were dropped, by reason. */
  readonly dropped: Partial<Record<DropReason, number>> = {};
  readonly #plan: Plan;
  readonly #state = new MemoryState();
  /** One task for each stage (sub-topology) of the program. Every topic has only partition 0 here. */
  readonly #tasks: readonly Task[];
  readonly #sharedTime: LocalTime;
  readonly #globals: GlobalValues;
  /** Collects the output records of the tasks until the next commit. */
  readonly #outbox = new Outbox();
  /** The topics that the program writes to, without the internal ones. */
  readonly #sinks = new Map<string, Sink>();
  #time = 0;
  #offset = 0;

  /** @internal */
  constructor(plan: Plan) {
    this.#plan = plan;
    this.#globals = new GlobalValues(plan.globalTables);
    for (const { writes } of plan.stages.flatMap(({ steps }) => steps))
      if (writes !== null && !writes.isInternal && !this.#sinks.has(this.#nameOf(writes)))
        this.#sinks.set(this.#nameOf(writes), { codecs: writes, records: [] });
    const { clock } = nodeHost();
    this.#tasks = plan.stages.map(
      (stage) =>
        new Task({
          stage,
          topicNames: plan.topicNames,
          partition: 0,
          clock,
          globals: this.#globals,
          outbox: this.#outbox,
          skipsFailed: false,
          heldTopics: new Set(heldTopics(plan).keys()),
          committedEntries: (store) => this.#state.committedEntries({ store, partition: 0 }),
          onDropped: (why) => void (this.dropped[why] = (this.dropped[why] ?? 0) + 1),
          // False means that the program does not go on after a failed step.
          onFailed: () => false,
        }),
    );
    this.#sharedTime = new LocalTime(plan, this.#tasks);
  }

  /** Processes a record as if a producer had sent it to this topic. The value has the input type of the topic's schema.
   * @throws ProcessError when a step fails */
  send<V, K>(to: Topic<unknown, unknown, V, K>, value: NoInfer<V> | null, record?: TestRecord<NoInfer<K>>): Promise<void>;
  /** Processes a record as if it had arrived in the topic that this stream or table reads.
   * @throws ProcessError when a step fails */
  send<V, K>(to: Stream<V, K> | Table<V, K>, value: V | null, record?: TestRecord<K>): Promise<void>;
  async send(to: Topic<unknown, unknown> | ProgramPart, value: unknown, record: TestRecord<unknown> = {}): Promise<void> {
    const reads = "internals" in to ? topicReadBy(to.internals.step) : { ...to, isInternal: false };
    if (reads === null)
      throw new TypeError("Cannot send to this stream or table, because it is computed from others: send to one that reads a topic");
    if (!("internals" in to) && !this.#tasks.some(({ stage }) => stage.sourceSteps.has(to.name)))
      throw new TypeError(`Cannot send to the topic "${to.name}", because no stream or table of the program reads it`);
    const { key = null, timestamp = this.#time } = record;
    await this.#process(this.#nameOf(reads), {
      key: key === null ? null : reads.key.encode(key),
      value: value === null ? null : reads.value.encode(value),
      timestamp,
    });
    await this.#settle();
  }

  /** Sets the value of a key in a global table; null deletes the key. */
  set<V, K>(table: GlobalTable<V, K>, key: K, value: V | null): void {
    const { topic } = table;
    this.#globals.set(table, topic.key.encode(key), value === null ? null : topic.value.encode(value));
  }

  /** The records that the program has written to a typed topic, in order, decoded with the codecs of that topic.
   * @throws TypeError if no step of the program writes to the topic */
  received<V, K>(topic: Topic<V, K, never, never>): readonly StreamRecord<V, K>[];
  /** The records that the program has written to a topic, in order.
   * @throws TypeError if no step of the program writes to the topic */
  received<V = unknown, K = string>(topic: string): readonly StreamRecord<V, K>[];
  received(topic: string | Topic<unknown, unknown, never, never>): readonly StreamRecord[] {
    const name = typeof topic === "string" ? topic : topic.name;
    const sink = this.#sinks.get(name);
    if (sink === undefined) {
      const names = Array.from(this.#sinks.keys(), (each) => `"${each}"`).join(", ") || "no topic";
      throw new TypeError(`Cannot get the records of the topic "${name}", because the program never writes to it; it writes to ${names}`);
    }
    const { key: keys, value: values } = typeof topic === "string" ? sink.codecs : topic;
    return sink.records.map((record) => ({
      ...record,
      key: record.key && keys.decode(record.key),
      value: record.value && values.decode(record.value),
    }));
  }

  /** The current value of a key of a table. */
  get<V, K>(table: Table<V, K>, key: K): V | null {
    const { step, lookup } = table.internals;
    const task = this.#tasks.find(({ stage }) => stage.steps.includes(step));
    if (task === undefined) throw new TypeError("Cannot read a table of another program");
    return lookup(task).get(key);
  }

  /** Advances stream time without a record, for example to close windows. */
  async advance(by: Duration): Promise<void> {
    this.#time += toMs("by", by);
    for (const task of this.#tasks) {
      task.time.advanceTo(this.#time);
      await this.#commit(task);
    }
    await this.#settle();
  }

  /** Lets stream time advance behind the internal topics, until no more results are due. */
  async #settle(): Promise<void> {
    // Each round counts as a loop, because a record that waits for stream time goes round a loop of topics once in each.
    for (let round = 0; this.#sharedTime.exchange() || this.#tasks.some(({ time }) => time.hasAdvanced); round++)
      for (const task of this.#tasks) if (task.time.hasAdvanced) await this.#commit(task, round);
  }

  /** Processes a record of a topic in all stages that read it.
   * @param loops how many times the sent record has been written to a topic and read back on its way here; internal topics do not count */
  async #process(
    topic: string,
    record: Pick<ConsumerRecord, "key" | "value" | "timestamp"> & Partial<ConsumerRecord>,
    loops = 0,
  ): Promise<void> {
    this.#time = Math.max(this.#time, record.timestamp);
    for (const task of this.#tasks) {
      if (!task.stage.sourceSteps.has(topic)) continue;
      task.process(topic, { headers: [], ...record, topic, partition: 0, offset: this.#offset++, leaderEpoch: 0 });
      await this.#commit(task, loops);
    }
  }

  /**
   * Waits for the task's asynchronous steps, lets it emit what stream time has made due, stores its state changes, and delivers its output.
   */
  async #commit(task: Task, loops = 0): Promise<void> {
    await task.runDueWork();
    // A test has no changelog, so the position in it is a placeholder.
    await this.#state.write(
      task.changes().map((changed) => ({ ...changed, partition: 0, position: { changelog: "", offset: 0, writtenMs: 0 } })),
    );
    task.onCommitted();
    for (const output of this.#outbox.take()) await this.#deliver(output, loops);
  }

  /**
   * Keeps an output record for {@link received}, unless its topic is an internal (repartition) topic, and passes it to the stages that read
   * the topic.
   */
  async #deliver({ topic, isInternal, key, value, timestamp, headers = [] }: Output, loops: number): Promise<void> {
    const written = {
      key: encodeField(key),
      value: encodeField(value),
      timestamp,
      headers: (headers as [string, Uint8Array | null][]).map(([key, value]) => ({ key, value })),
    };
    if (!isInternal) this.#sinks.get(topic)?.records.push(written);
    if (loops >= MAX_LOOPS)
      throw new Error(
        `The program has written to "${topic}", which it reads, ${MAX_LOOPS} times because of one record: end the loop with a step that drops finished records, such as filter`,
      );
    await this.#process(topic, written, isInternal ? loops : loops + 1);
  }

  #nameOf(topic: TopicUse): string {
    return this.#plan.topicNames.get(topic) ?? topic.name;
  }
}

/** The topic of a source, even of a table whose records pass through an internal topic first. */
function topicReadBy({ reads, topicPeer }: Step): TopicUse | null {
  return reads?.copyOf === undefined ? reads : (topicPeer?.inputs[0]?.reads ?? null);
}
