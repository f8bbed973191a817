import type { Ottla } from "@ottla/client";
import { delay } from "@ottla/host";
import { TRANSACTION_TIMEOUT_MS } from "./processor.ts";
import { RestartingProgram, type RestartingProgramOptions } from "./restarting-program.ts";

/** The topic of the jobs, with one partition. */
export const JOBS_TOPIC = "jobs";
/** So small that retention removes jobs while the share group is stalled for some seconds. */
export const jobSettings = { "segment.bytes": "1024", "retention.bytes": "512" };
/** The value of the jobs in transactions that are aborted on purpose. */
export const ABORTED_JOB_VALUE = "aborted";

const KEYS = 4;
const MAX_BURST = 6;
const SEND_EVERY_MS = 600;

/**
 * A simulated client that produces jobs for the share group, with few distinct keys and in transactions, some of which it aborts. At times
 * it deletes jobs from the log, whether they are finished or not.
 */
export class JobSender extends RestartingProgram {
  /** The offsets of the jobs whose transactions are known to be committed. */
  readonly committedOffsets: number[] = [];

  constructor(options: RestartingProgramOptions) {
    super(options, "send jobs");
  }

  protected async work(ottla: Ottla): Promise<void> {
    const { host, random, name, topic } = this.options;
    await using producer = ottla.producer({
      transactionalId: name,
      transactionTimeoutMs: this.onLinksMs(TRANSACTION_TIMEOUT_MS),
      lingerMs: 2,
    });
    const deliberateAbort = new Error("the transaction is aborted on purpose");
    while (!this.stopping.aborted) {
      const value = random.below(4) === 0 ? ABORTED_JOB_VALUE : "committed";
      const jobs = Array.from({ length: 1 + random.below(MAX_BURST) }, () => ({ key: `k${random.below(KEYS)}`, value }));
      try {
        const sent = await producer.transaction(async (tx) => {
          const appended = await tx.sendAll(topic, jobs);
          if (value === ABORTED_JOB_VALUE) throw deliberateAbort;
          return appended;
        });
        for (const { offset } of sent) this.committedOffsets.push(offset);
      } catch (error) {
        if (error !== deliberateAbort) throw error;
      }
      const before = this.committedOffsets.at(-1);
      if (before !== undefined && random.below(20) === 0) await ottla.admin().deleteRecords([{ topic, partition: 0, before }]);
      await delay(host.clock, (SEND_EVERY_MS * (50 + random.below(100))) / 100);
    }
  }
}
