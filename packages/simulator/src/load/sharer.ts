import type { Ottla } from "@ottla/client";
import { delay } from "@ottla/host";
import { SHARE_GROUP } from "../invariants/shared-records.ts";
import { JOBS } from "./job-sender.ts";
import { RestartingProgram, type RestartingProgramOptions } from "./restarting-program.ts";
import { TABLE } from "./table.ts";

/** Where a record is. */
export interface Place {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

export interface SharerOptions extends RestartingProgramOptions {
  /** Whether records with the same key are processed in order. */
  readonly keepsOrder: boolean;
  /** Called when the program begins to process a record of the jobs topic. */
  onJob(place: Place, key: string, value: string): void;
  /** Called when the program has processed a record. */
  onWorked(place: Place): void;
  /** Called when the broker has confirmed the acknowledgement of a record. */
  onAckConfirmed(place: Place): void;
}

/** A simulated share consumer that reads the main topic, the topic `JOBS` and the compacted topic `TABLE`. At times it fails, takes longer than its
 * lock lasts, leaves and rejoins, or loses its connection. */
export class Sharer extends RestartingProgram<SharerOptions> {
  constructor(options: SharerOptions) {
    super(options, /* prefix of its errors */ "share");
  }

  protected async work(ottla: Ottla, _clientId: string, leavesAtMs: number): Promise<void> {
    const { host, random, topic, keepsOrder, onJob, onWorked, onAckConfirmed } = this.options;
    const leaving = new AbortController();
    await using consumer = ottla.consumer({
      shareGroup: SHARE_GROUP,
      topics: [topic, JOBS, TABLE],
      signal: AbortSignal.any([this.stopping, leaving.signal]),
    });
    consumer.onDone = onAckConfirmed;
    await consumer.run({
      concurrency: 3,
      ...(keepsOrder ? { order: "key" } : {}),
      retry: { attempts: 1_000_000, backoffMs: 100 },
      eachRecord: async (record) => {
        if (record.topic === JOBS) onJob(record, String(record.key), String(record.value));
        if (!this.faultsEnded) {
          if (random.below(30) === 0) throw new Error("the worker fails on purpose");
          if (random.below(100) === 0) await delay(host.clock, random.below(10_000));
          if (random.below(150) === 0) await this.loseConnection(15_000);
          if (host.clock.monotonicMs() > leavesAtMs) leaving.abort();
        }
        onWorked(record);
      },
    });
  }
}
