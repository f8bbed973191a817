import type { Ottla } from "@ottla/client";
import { delay } from "@ottla/host";
import { HEALED_WITHIN_MS } from "../healing.ts";
import { extraCopies, KafkajsClient, type KafkajsClientOptions } from "./kafkajs-client.ts";
import { RestartingProgram, type RestartingProgramOptions } from "./restarting-program.ts";

export const KAFKAJS_TOPIC = "invoices";
export const KAFKAJS_PARTITIONS = 3;
const RECORDS_PER_SEND = 4;
const PAUSE_MAX_MS = 800;

/** A producer and a consumer that behave as those of kafkajs do (P27). Each restart has a new client id, and so may get another entry broker. */
export class KafkajsProgram extends RestartingProgram<RestartingProgramOptions & KafkajsClientOptions> {
  /** The values of the sends that have resolved. */
  readonly #resolved: string[] = [];
  /** By partition: the values that the consumer has got, and the offset at which it continues. */
  readonly #read = Array.from({ length: KAFKAJS_PARTITIONS }, (): string[] => []);
  readonly #offsets = this.#read.map(() => 0);
  readonly #violations: string[] = [];
  #sends = 0;

  /** Lets the consumer read to the end, and compares. Call it after `stop`, and only if the run has lost no records.
   * @param readLog reads the values of each partition with another client */
  async findings(readLog: () => Promise<string[][]>): Promise<{ kind: string; text: string }[]> {
    await this.#readToEnd();
    const log = await readLog();
    const stored = new Set(log.flat());
    const dropped = this.#resolved
      .filter((value) => !stored.has(value))
      .map((value) => `a send has resolved, but its record ${value} is not in the log`);
    const misread = this.#read.flatMap((read, partition) => {
      const values = log[partition] ?? [];
      const at = [...values, undefined].findIndex((value, offset) => value !== read[offset]);
      return at < 0
        ? []
        : [`${KAFKAJS_TOPIC}-${partition}@${at} is ${values[at] ?? "the end"}, but the consumer got ${read[at] ?? "no more"}`];
    });
    const idle = this.#resolved.length === 0 ? ["no send has resolved"] : [];
    return [...dropped, ...extraCopies(log.flat(), this.options.timesSent), ...misread, ...this.#violations, ...idle]
      .slice(0, 5)
      .map((text) => ({ kind: "P27", text: `P27: ${text}` }));
  }

  protected async work(_ottla: Ottla, clientId: string, leavesAtMs: number): Promise<void> {
    const { host, random } = this.options;
    using producer = new KafkajsClient({ ...this.options, clientId });
    using consumer = new KafkajsClient({ ...this.options, clientId });
    const isOver = (): boolean => this.stopping.aborted || host.clock.monotonicMs() >= leavesAtMs;
    const send = async (): Promise<void> => {
      const serial = ++this.#sends;
      const values = Array.from({ length: RECORDS_PER_SEND }, (_, at) => `${serial}-${at}`);
      await producer.send(values);
      this.#resolved.push(...values);
      await delay(host.clock, random.below(PAUSE_MAX_MS));
    };
    const read = (): Promise<unknown> => (random.below(10) === 0 ? this.#listEnds(consumer) : this.#fetch(consumer));
    await Promise.all([this.#repeat(send, isOver), this.#repeat(read, isOver)]);
  }

  async #readToEnd(): Promise<void> {
    const { clock } = this.options.host;
    using consumer = new KafkajsClient({ ...this.options, clientId: this.options.name });
    const untilMs = clock.monotonicMs() + this.onLinksMs(HEALED_WITHIN_MS);
    let isAtEnd = false;
    const read = async (): Promise<void> => {
      isAtEnd = (await this.#listEnds(consumer)).every((end, partition) => end === this.#offsets[partition]);
      if (!isAtEnd) await this.#fetch(consumer);
    };
    await this.#repeat(read, () => isAtEnd || clock.monotonicMs() > untilMs);
  }

  #fetch(consumer: KafkajsClient): Promise<void> {
    return consumer.fetch(this.#offsets, (partition, value) => this.#read[partition]?.push(value));
  }

  async #listEnds(consumer: KafkajsClient): Promise<number[]> {
    const ends = await consumer.listEnds();
    for (const [partition, end] of ends.entries())
      if (end < (this.#offsets[partition] as number))
        this.#violations.push(`ListOffsets says that ${KAFKAJS_TOPIC}-${partition} ends at ${end}, but the consumer has read beyond that`);
    return ends;
  }

  async #repeat(step: () => Promise<unknown>, isOver: () => boolean): Promise<void> {
    while (!isOver()) await step().catch((error: unknown) => this.countErrorAndPause(error));
  }
}
