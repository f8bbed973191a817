import type { Consumer, TopicPartition } from "@ottla/client";
import type { Input } from "../task/input.ts";
import type { Tasks } from "./tasks.ts";

/** Applies backpressure: pauses fetching of partitions that have too many unprocessed records buffered. */
export class PausedInputs {
  readonly #consumer: Pick<Consumer<unknown>, "pause" | "resume">;
  readonly #tasks: Pick<Tasks, "find">;
  readonly #inputs = new Set<Input>();

  constructor(consumer: Pick<Consumer<unknown>, "pause" | "resume">, tasks: Pick<Tasks, "find">) {
    this.#consumer = consumer;
    this.#tasks = tasks;
  }

  pause(partition: TopicPartition): void {
    const input = this.#tasks.find(partition);
    if (input === undefined) return;
    this.#inputs.add(input);
    this.#consumer.pause([input]);
  }

  /**
   * Resumes partitions that have room again, and those that are no longer assigned: the consumer would leave them paused if they were
   * assigned to it again.
   */
  resume(): void {
    for (const input of this.#inputs) {
      if (!input.hasRoom && this.#tasks.find(input) === input) continue;
      this.#inputs.delete(input);
      this.#consumer.resume([input]);
    }
  }
}
