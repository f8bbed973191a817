import type { Ottla } from "@ottla/client";
import { expect } from "vitest";

/** Sends numbers to a topic until it is finished. A consumer group copies them exactly once, and a share group takes them as jobs. */
export class NumberedWork implements AsyncDisposable {
  readonly outputTopic: string;
  readonly #name: string;
  readonly #sent: string[] = [];
  readonly #jobsDone = new Set<string>();
  readonly #failures: unknown[] = [];
  readonly #stop = new AbortController();
  readonly #sending: Promise<unknown>;
  readonly #consuming: Promise<unknown>;
  #lastCopied = -1;
  #isSending = true;

  static async start(name: string, ottla: Ottla): Promise<NumberedWork> {
    for (const part of ["input", "output"])
      await ottla.admin().createTopic({ name: `${name}-${part}`, partitions: 1, replicationFactor: 3 });
    return new NumberedWork(name, ottla);
  }

  private constructor(name: string, ottla: Ottla) {
    this.#name = name;
    this.outputTopic = `${name}-output`;
    const inputTopic = `${name}-input`;
    const { signal } = this.#stop;
    const onFailure = (error: unknown): unknown => this.#failures.push(error);
    const copying = ottla.consumer({ group: `${name}-copiers`, topics: [inputTopic], offsetReset: "earliest" }).runExactlyOnce({
      signal,
      eachRecord: ({ value }, tx) => {
        this.#lastCopied = Number(String(value));
        void tx.send(this.outputTopic, { value });
      },
    });
    const working = ottla
      .consumer({ shareGroup: `${name}-workers`, topics: [inputTopic] })
      .run({ signal, concurrency: 10, eachRecord: ({ value }) => void this.#jobsDone.add(String(value)) });
    this.#consuming = Promise.all([copying.catch(onFailure), working.catch(onFailure)]);
    this.#sending = this.#send(ottla, inputTopic).catch(onFailure);
  }

  /** Resolves once both groups have got a number that was sent after this call. */
  goesOn(): Promise<void> {
    return this.#reach(this.#sent.length + 1);
  }

  /** Stops sending, waits until every job is done and every number is copied, and stops the groups.
   * @returns the values that were sent, in order */
  async finish(): Promise<string[]> {
    this.#isSending = false;
    await this.#sending;
    await this.#reach(this.#sent.length - 1);
    await expect.poll(() => this.#sent.filter((value) => !this.#jobsDone.has(value)), { message: `jobs of ${this.#name}` }).toEqual([]);
    await this[Symbol.asyncDispose]();
    expect(this.#failures).toEqual([]);
    return this.#sent;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isSending = false;
    this.#stop.abort();
    await Promise.all([this.#sending, this.#consuming]);
  }

  async #reach(number: number): Promise<void> {
    const progress = (): unknown => ({
      isCopied: this.#lastCopied >= number,
      isJobDone: this.#jobsDone.has(`${number}`),
      failures: this.#failures,
    });
    await expect
      .poll(progress, { message: `number ${number} of ${this.#name}` })
      .toEqual({ isCopied: true, isJobDone: true, failures: [] });
  }

  async #send(ottla: Ottla, topic: string): Promise<void> {
    await using producer = ottla.producer();
    while (this.#isSending) {
      const value = `${this.#sent.length}`;
      await producer.send(topic, { value });
      this.#sent.push(value);
    }
  }
}
