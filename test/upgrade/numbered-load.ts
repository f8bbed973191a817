import type { Ottla } from "@ottla/client";
import { expect } from "vitest";

const recordsPerRound = 3;

/**
 * Writes numbered records to every partition of a topic until it is stopped, several at a time. Each partition has numbers of its own, from
 * 0 on.
 */
export class NumberedLoad implements AsyncDisposable {
  /** The errors of all sends that failed. */
  readonly failures: string[] = [];
  readonly #name: string;
  readonly #finished: Promise<void>;
  #rounds = 0;
  #stopping = false;

  /** @param name tells the records of several loads apart */
  constructor(name: string, ottla: Ottla, topic: string, partitions: number) {
    this.#name = name;
    this.#finished = this.#write(ottla, topic, partitions);
  }

  /** Resolves once further records were acknowledged in every partition. */
  async goesOn(): Promise<void> {
    const rounds = this.#rounds;
    await expect.poll(() => this.#rounds, { message: `rounds of ${this.#name}` }).toBeGreaterThan(rounds + 10);
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    await this.#finished;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /** Checks its records in a partition: each must be there once, in the order in which they were sent.
   * @param values of all records of the partition, by offset */
  problemsIn(partition: number, values: readonly string[]): string[] {
    const prefix = `${this.#name} `;
    const stored = values.filter((value) => value.startsWith(prefix)).map((value) => Number(value.slice(prefix.length)));
    const at = stored.findIndex((number, at) => number !== at);
    const where = `partition ${partition}, ${this.#name}`;
    if (at !== -1) return [`${where}: record ${stored[at]} stands where ${at} belongs`];
    const sent = this.#rounds * recordsPerRound;
    return stored.length === sent ? [] : [`${where}: ${stored.length} of ${sent} records are there`];
  }

  async #write(ottla: Ottla, topic: string, partitions: number): Promise<void> {
    await using producer = ottla.producer({ acks: "all" });
    while (!this.#stopping) {
      const numbers = Array.from({ length: recordsPerRound }, (_, at) => this.#rounds * recordsPerRound + at);
      const records = numbers.flatMap((number) =>
        Array.from({ length: partitions }, (_, partition) => ({ partition, value: `${this.#name} ${number}` })),
      );
      await Promise.all(records.map((record) => producer.send(topic, record).catch((error: Error) => this.failures.push(error.message))));
      this.#rounds += 1;
    }
  }
}
