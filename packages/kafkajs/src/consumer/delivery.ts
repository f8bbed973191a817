// The global `performance` is a getter, which would run for each message.
import { performance } from "node:perf_hooks";
import type { ConsumerBatch, ReceivedRecord } from "@ottla/client";
import { messageOf } from "@ottla/runtime";
import type { EachBatchHandler, EachMessageHandler } from "../api/consumer.ts";
import { KafkaJSError } from "../api/errors.ts";
import type { IBatchProcessEvent } from "../api/events.ts";
import { flattenOffsets } from "../session/offset-lists.ts";
import { wholeNumber } from "../session/options.ts";
import type { Session } from "../session/session.ts";
import { protocolError } from "../session/translate-error.ts";
import { type Assigned, type Owned, setResolved } from "./assigned.ts";
import { describeBatch, type OffsetRange, toBatch, toMessage } from "./batch.ts";
import type { Committer } from "./committer.ts";
import type { Controls } from "./controls.ts";
import type { HeartbeatPacer } from "./heartbeat-pacer.ts";
import type { RunSettings } from "./settings.ts";

export interface DeliveryContext {
  readonly session: Session;
  readonly run: RunSettings;
  readonly assigned: Assigned;
  readonly controls: Controls;
  readonly committer: Committer;
  readonly pacer: HeartbeatPacer;
  readonly isRunning: () => boolean;
}

/** Passes one batch to the program's callback, and tells the client where to continue. */
export class Delivery {
  readonly #context: DeliveryContext;
  readonly #owned: Owned;
  readonly #records: readonly ReceivedRecord[];
  readonly #range: OffsetRange;
  readonly #description: IBatchProcessEvent;
  /** The partition's values when the batch began. */
  readonly #before: { readonly generation: number; readonly processed: number; readonly seekCount: number };
  #hasEnded = false;

  constructor(context: DeliveryContext, batch: ConsumerBatch<ReceivedRecord>) {
    const { records } = batch;
    this.#context = context;
    this.#owned = context.assigned.get(batch);
    const { state, seekCount } = this.#owned;
    const [first, last] = [records[0]?.offset ?? -1, records.at(-1)?.offset ?? -1];
    this.#records = records;
    this.#range = { first, last, highWatermark: Math.max(state.highWatermark, state.position) };
    // The markers of transactions count as part of the batch, or its lag would never be 0.
    this.#description = describeBatch(batch, { ...this.#range, last: state.position - 1 });
    this.#before = { generation: state.generation, processed: state.processed, seekCount };
  }

  /** @throws the error of the callback or of a commit. The messages that are not resolved are then delivered again */
  async run(): Promise<void> {
    const { session, run, committer, pacer } = this.#context;
    const startedMs = Date.now();
    session.events.emit("START_BATCH_PROCESS", this.#description);
    try {
      if (run.eachMessage) await this.#eachMessage(run.eachMessage);
      else if (run.eachBatch) await this.#eachBatch(run.eachBatch);
    } catch (error) {
      this.#logFailure(error);
      this.#end("threw");
      // A failure of this commit must not hide the program's error. Its offsets stay due.
      if (run.autoCommit) await committer.commitResolved().catch(() => {});
      throw error;
    }
    this.#end("returned");
    if (session.events.hasListener("END_BATCH_PROCESS"))
      session.events.emit("END_BATCH_PROCESS", { ...this.#description, duration: Date.now() - startedMs });
    if (run.autoCommit) await committer.commitResolved();
    if (pacer.isDue(performance.now())) await pacer.makeWay();
  }

  async #eachMessage(callback: EachMessageHandler): Promise<void> {
    const { run, committer, pacer, isRunning } = this.#context;
    const { topic, partition, state } = this.#owned;
    for (const record of this.#records) {
      if (state.stopped || this.#isStale() || !isRunning()) return;
      await callback({ topic, partition, message: toMessage(record), heartbeat: this.#heartbeat, pause: this.#pause });
      this.#resolveUntil(record.offset + 1);
      const nowMs = performance.now();
      if (run.autoCommit && committer.isDue(nowMs)) await committer.commitResolved();
      if (pacer.isDue(nowMs)) await pacer.makeWay();
    }
  }

  async #eachBatch(callback: EachBatchHandler): Promise<void> {
    const { run, committer, isRunning } = this.#context;
    const batch = toBatch(this.#records, this.#description);
    const resolveOffset = (offset: string): void => this.#resolveUntil(wholeNumber("offset", offset, -1) + 1);
    await callback({
      batch,
      resolveOffset,
      heartbeat: this.#heartbeat,
      pause: this.#pause,
      isRunning,
      isStale: () => this.#isStale(),
      uncommittedOffsets: () => committer.uncommitted(),
      async commitOffsetsIfNecessary(offsets) {
        if (offsets?.topics) await committer.commit(flattenOffsets(offsets));
        else if (offsets || committer.isDue(performance.now())) await committer.commitResolved();
      },
    });
    if (run.resolvesBatches) resolveOffset(batch.lastOffset());
  }

  readonly #heartbeat = async (): Promise<void> => {
    const { pacer } = this.#context;
    if (pacer.isDue(performance.now())) await pacer.makeWay();
    // This is how kafkajs ends a long callback, for which the group would otherwise wait.
    if (!this.#hasEnded && this.#owned.state.revokedSignal.aborted) throw protocolError("REBALANCE_IN_PROGRESS");
  };

  readonly #pause = (): (() => void) => {
    const { controls } = this.#context;
    const { topic, partition } = this.#owned;
    controls.setPaused(topic, [partition], true);
    return () => controls.setPaused(topic, [partition], false);
  };

  #isStale(): boolean {
    const { state, seekCount } = this.#owned;
    // The client also begins a new generation to deliver the rest of a batch again.
    return this.#hasEnded
      ? seekCount !== this.#before.seekCount || state.revokedSignal.aborted
      : state.generation !== this.#before.generation;
  }

  #resolveUntil(next: number): void {
    const { committer, assigned } = this.#context;
    const { state } = this.#owned;
    // After its callback a program may still finish messages that it left unresolved, but it cannot take any back.
    if (this.#isStale() || (this.#hasEnded && next <= state.processed)) return;
    committer.resolvedCount += next - state.processed;
    if (this.#hasEnded) return void assigned.moveTo(this.#owned, next);
    setResolved(this.#owned, next);
  }

  #end(how: "returned" | "threw"): void {
    const isStale = this.#isStale();
    this.#hasEnded = true;
    if (isStale) return;
    const { state } = this.#owned;
    const { processed, position } = state;
    const next = Math.max(processed, this.#range.first);
    if (processed < this.#before.processed || processed > position) void this.#context.assigned.moveTo(this.#owned, processed);
    else if (processed > this.#range.last) state.onProcessed(position);
    // A failed callback may have changed the bytes, and one that has resolved nothing may wait for a larger batch.
    else if (how === "threw" || next === this.#range.first) this.#context.assigned.fetchAgain(this.#owned, next);
    else state.openBatch.redeliver(next);
  }

  #logFailure(error: unknown): void {
    if (error instanceof KafkaJSError) return;
    const { session, run } = this.#context;
    const { topic, partition, state } = this.#owned;
    const fields = {
      topic,
      partition,
      offset: `${Math.max(state.processed, this.#range.first)}`,
      error: messageOf(error),
      stack: Object(error).stack,
    };
    session.logger.error(`${run.eachMessage ? "eachMessage" : "eachBatch"} has thrown an error`, fields);
  }
}
