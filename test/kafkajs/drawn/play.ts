import { setTimeout as delay } from "node:timers/promises";
import type { Consumer, ConsumerRunConfig } from "kafkajs";
import { libraries, type Scene } from "../both.ts";
import { append, subscriber, until, watchPartitions } from "../consuming.ts";
import { type Case, PARTITIONS, type Step } from "./draw.ts";
import { expectedStates, type PartitionState } from "./reference.ts";

/** Messages take this long, so that rebalances and stops begin in the middle of batches. */
const WORK_MS = 2;

/** Runs a case on the scene's library.
 * @returns the final state of each partition
 * @throws Error if the state after a step is not that of the reference */
export async function play(scene: Scene, drawn: Case): Promise<PartitionState[]> {
  const program = new Program(scene, drawn, await scene.topic("t", { partitions: PARTITIONS.length }));
  const expected = PARTITIONS.map((partition) => expectedStates(drawn, partition));
  await program.join();
  for (const [at, step] of drawn.steps.entries()) {
    await program.take(step);
    await until(
      () => program.states(),
      expected.map((states) => states[at]),
    ).catch((error: unknown) => {
      throw new Error(`After step ${at}, ${JSON.stringify(step)}: ${String(error)}`);
    });
  }
  await program.stop();
  return await program.states();
}

class Program {
  readonly #scene: Scene;
  readonly #case: Case;
  readonly #topic: string;
  readonly #members: { readonly consumer: Consumer; readonly partitions: () => number[] | null }[] = [];
  readonly #delivered = PARTITIONS.map((): string[] => []);
  readonly #paused = new Set<number>();
  /** The partitions that callbacks have paused. */
  readonly #resumes: (() => void)[] = [];
  #running = 0;

  constructor(scene: Scene, drawn: Case, topic: string) {
    this.#scene = scene;
    this.#case = drawn;
    this.#topic = topic;
  }

  /** Also resumes what callbacks have paused. Empty while a callback runs. */
  async states(): Promise<PartitionState[]> {
    const committed = await this.#scene.committed();
    for (const resume of this.#resumes.splice(0)) resume();
    if (this.#running > 0) return [];
    return this.#delivered.map((offsets, partition) => ({ delivered: offsets.join(" "), committed: committed[`t-${partition}`] }));
  }

  async take(step: Step): Promise<void> {
    const topic = this.#topic;
    if (step.kind === "seek") {
      const { partition, offset } = step;
      return this.#members
        .find(({ partitions }) => partitions()?.includes(partition))
        ?.consumer.seek({ topic, partition, offset: `${offset}` });
    }
    if ("partition" in step) return this.#setPaused([step.partition], step.kind === "pause");
    // A rebalance in the middle of work repeats messages unpredictably in kafkajs, and without autoCommit. Otherwise it must repeat none.
    const mayWork = step.kind === "append" || (this.#scene.library === libraries.ottla && this.#case.run.autoCommit);
    const held = mayWork ? [] : PARTITIONS.filter((partition) => !this.#paused.has(partition));
    this.#setPaused(held, true);
    await Promise.all(step.counts.map((count, partition) => append(this.#scene, topic, Array(count).fill("value"), partition)));
    if (step.kind === "append") return;
    if (step.kind === "restart") await this.stop();
    if (this.#members.length < 2) await this.join();
    else await this.#members.shift()?.consumer.disconnect();
    await until(() => this.#isBalanced());
    this.#setPaused(held, false);
  }

  async join(): Promise<void> {
    const { maxBytesPerPartition, rebalancing, run } = this.#case;
    const consumer = await subscriber(this.#scene, this.#topic, { maxBytesPerPartition, heartbeatInterval: 40, ottla: { rebalancing } });
    this.#members.push({ consumer, partitions: watchPartitions(consumer, this.#topic) });
    const running = consumer.run({ ...run, ...this.#callbackOf(consumer) });
    consumer.pause([{ topic: this.#topic, partitions: [...this.#paused] }]);
    await running;
  }

  async stop(): Promise<void> {
    await Promise.all(this.#members.splice(0).map(({ consumer }) => consumer.disconnect()));
  }

  #isBalanced(): boolean {
    const shares = this.#members.map(({ partitions }) => partitions() ?? []);
    return shares.every((share) => share.length > 0) && shares.flat().length === PARTITIONS.length;
  }

  #setPaused(partitions: number[], isPaused: boolean): void {
    for (const partition of partitions) this.#paused[isPaused ? "add" : "delete"](partition);
    for (const { consumer } of this.#members) consumer[isPaused ? "pause" : "resume"]([{ topic: this.#topic, partitions }]);
  }

  #callbackOf(consumer: Consumer): ConsumerRunConfig {
    if (this.#case.callback === "eachMessage")
      return { eachMessage: async (payload) => void (await this.#react(consumer, payload.partition, payload.message.offset, payload)) };
    return {
      eachBatchAutoResolve: false,
      eachBatch: async (payload) => {
        for (const { offset } of payload.batch.messages) {
          if (payload.isStale() || !payload.isRunning()) return;
          const continues = await this.#react(consumer, payload.batch.partition, offset, payload);
          payload.resolveOffset(offset);
          await payload.commitOffsetsIfNecessary();
          await payload.heartbeat();
          if (!continues) return;
        }
      },
    };
  }

  /** @returns whether to continue with the batch */
  async #react(consumer: Consumer, partition: number, offset: string, payload: { pause(): () => void }): Promise<boolean> {
    const topic = this.#topic;
    const delivered = this.#delivered[partition] ?? [];
    const reaction = delivered.includes(offset) ? undefined : this.#case.reactions[partition]?.[Number(offset)];
    const isPaused = consumer.paused().some(({ partitions }) => partitions.includes(partition));
    delivered.push(isPaused ? `${offset} although paused` : offset);
    this.#running++;
    try {
      await delay(WORK_MS);
      if (reaction?.kind === "throw") throw new Error("as drawn");
      if (reaction?.kind === "seek") consumer.seek({ topic, partition, offset: `${reaction.offset}` });
      if (reaction?.kind === "pause") this.#resumes.push(payload.pause());
      if (reaction?.kind === "commit") await consumer.commitOffsets([{ topic, partition, offset: `${Number(offset) + 1}` }]);
      return reaction?.kind !== "pause" && reaction?.kind !== "return";
    } finally {
      this.#running--;
    }
  }
}
