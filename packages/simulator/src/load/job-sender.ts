import type { Ottla } from "@ottla/client";
import { delay } from "@ottla/host";
import { TRANSACTION_TIMEOUT_MS } from "./processor.ts";
import { RestartingProgram, type RestartingProgramOptions } from "./restarting-program.ts";

/** The topic of the jobs, with one partition. */
export const JOBS_TOPIC = "jobs";
/** So small that retention removes jobs while the share group is stalled for some seconds. */
export const jobSettings = { "segment.bytes": "1024", "retention.bytes": "512" };
/** A topic with the default retention and one partition, whose jobs are older than that retention when they are sent. */
export const OLD_JOBS_TOPIC = "old-jobs";
/** The value of the jobs in transactions that are aborted on purpose. */
export const ABORTED_JOB_VALUE = "aborted";

const KEYS = 4;
const MAX_BURST = 6;
const SEND_EVERY_MS = 600;
const OLD_JOB_AGE_MS = 8 * 86_400_000;

interface JobSenderOptions extends RestartingProgramOptions {
  /** Whether the share group has begun to read `OLD_JOBS_TOPIC`. Until then, retention may delete its jobs. */
  readsOldJobs(): boolean;
}

/**
 * A simulated client that produces jobs for the share group, with few distinct keys and in transactions, some of which it aborts. At times
 * it deletes jobs from the log, whether they are finished or not.
 */
export class JobSender extends RestartingProgram<JobSenderOptions> {
  /** The offsets of the jobs whose transactions are known to be committed. */
  readonly committedOffsets: number[] = [];
  /** The offsets of the acknowledged jobs in `OLD_JOBS_TOPIC`. */
  readonly oldOffsets: number[] = [];

  constructor(options: JobSenderOptions) {
    super(options, "send jobs");
  }

  protected async work(ottla: Ottla): Promise<void> {
    const { host, random, name, topic } = this.options;
    await using producer = ottla.producer({
      transactionalId: name,
      transactionTimeoutMs: this.onLinksMs(TRANSACTION_TIMEOUT_MS),
      lingerMs: 2,
    });
    await using oldJobs = ottla.producer({ deliveryTimeoutMs: this.onLinksMs(TRANSACTION_TIMEOUT_MS) });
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
      if (this.options.readsOldJobs()) {
        const job = { value: "old", timestamp: Math.floor(host.clock.wallMs()) - OLD_JOB_AGE_MS };
        this.oldOffsets.push((await oldJobs.send(OLD_JOBS_TOPIC, job)).offset);
      }
      const before = this.committedOffsets.at(-1);
      if (before !== undefined && random.below(20) === 0) await ottla.admin().deleteRecords([{ topic, partition: 0, before }]);
      await delay(host.clock, (SEND_EVERY_MS * (50 + random.below(100))) / 100);
    }
  }
}
