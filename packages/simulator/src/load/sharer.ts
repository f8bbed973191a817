import { type Delivery, type Ottla, UnrecoverableError } from "@ottla/client";
import { delay, onAbort } from "@ottla/host";
import { ProtocolError } from "@ottla/protocol";
import { SHARE_GROUP } from "../invariants/shared-records.ts";
import { JOBS_TOPIC, OLD_JOBS_TOPIC } from "./job-sender.ts";
import { RestartingProgram, type RestartingProgramOptions } from "./restarting-program.ts";
import { TABLE_TOPIC } from "./table.ts";

/** Where a record is. */
export interface RecordPosition {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

export interface SimulatedShareConsumerOptions extends RestartingProgramOptions {
  /** Whether records with the same key are processed in order. */
  readonly keepsOrder: boolean;
  /** Called when the program begins to process a record of the jobs topic. */
  onJob(place: RecordPosition, key: string, value: string): void;
  /** Called when the program begins to spend seconds on a record that it got in that leader epoch.
   * @returns the function to call at the end of that time */
  onLongRun(place: RecordPosition, attempt: number, leaderEpoch: number): () => void;
  /** Called when the program has processed a record. */
  onProcessed(place: RecordPosition): void;
  /** Called when the program fails a record on purpose. */
  onFailed(place: RecordPosition): void;
  /** Called when the broker has confirmed the acknowledgement of a record. */
  onAckConfirmed(place: RecordPosition): void;
}

/**
 * A simulated share consumer that reads the main topic, both topics of jobs and the compacted `TABLE_TOPIC`. At times it fails, takes longer
 * than its lock lasts, leaves and rejoins, or loses its connection.
 */
export class SimulatedShareConsumer extends RestartingProgram<SimulatedShareConsumerOptions> {
  constructor(options: SimulatedShareConsumerOptions) {
    super(options, /* prefix of its errors */ "share");
  }

  protected async work(ottla: Ottla, _clientId: string, leavesAtMs: number): Promise<void> {
    const { host, random, topic, keepsOrder, onJob, onProcessed, onFailed, onAckConfirmed } = this.options;
    const leaving = new AbortController();
    await using consumer = ottla.consumer({
      shareGroup: SHARE_GROUP,
      topics: [topic, JOBS_TOPIC, OLD_JOBS_TOPIC, TABLE_TOPIC],
      signal: AbortSignal.any([this.stopping, leaving.signal]),
    });
    consumer.onDone = onAckConfirmed;
    await consumer.run({
      concurrency: 3,
      ...(keepsOrder ? { order: "key" } : {}),
      // Long pauses outlast changes of the leader. With the order of keys they would stall the group for most of the run.
      retry: { attempts: 1_000_000, backoffMs: keepsOrder ? 100 : 5_000, maxBackoffMs: 5_000 },
      eachRecord: async (record, delivery) => {
        if (record.topic === JOBS_TOPIC) onJob(record, String(record.key), String(record.value));
        if (!this.faultsEnded) {
          if (random.below(30) === 0) {
            onFailed(record);
            throw new (random.below(4) === 0 ? UnrecoverableError : Error)("the worker fails on purpose");
          }
          if (random.below(100) === 0) await this.#runLong(record, delivery);
          if (random.below(150) === 0) await this.loseConnection(15_000);
          if (host.clock.monotonicMs() > leavesAtMs) leaving.abort();
        }
        onProcessed(record);
      },
    });
  }

  async #runLong(place: RecordPosition, delivery: Delivery): Promise<void> {
    const { host, random, onLongRun } = this.options;
    const { attempt, signal } = delivery;
    // The epoch is not part of the public type.
    const end = onLongRun(place, attempt, "leaderEpoch" in delivery ? Number(delivery.leaderEpoch) : -1);
    // A worker that gets no response to its renewals treats its lock as lost, although the broker may have renewed it.
    onAbort(signal, () => signal.reason instanceof ProtocolError && signal.reason.error === "REQUEST_TIMED_OUT" && end());
    await delay(host.clock, random.below(10_000));
    end();
  }
}
