import type { Ottla } from "@ottla/client";
import { delay } from "@ottla/host";
import { TRANSACTION_TIMEOUT_MS } from "./processor.ts";
import { RestartingProgram, type RestartingProgramOptions } from "./restarting-program.ts";

/** A tiered topic. */
export const ARCHIVE_TOPIC = "archive";
export const ARCHIVE_PARTITIONS = 2;
/** A compacted topic with one partition. */
export const CATALOG_TOPIC = "catalog";

const KEYS = 6;
const SEND_EVERY_MS = 500;

/**
 * Writes transactions to both partitions of the archive and to the catalog. It aborts some, and keeps some open for seconds. All records
 * of a transaction have the same value, which no other transaction has.
 */
export class Archivist extends RestartingProgram {
  /** The value of each record that was acknowledged, by `topic-partition@offset`. */
  readonly values = new Map<string, string>();
  #transactions = 0;

  constructor(options: RestartingProgramOptions) {
    super(options, "archive");
  }

  protected async work(ottla: Ottla): Promise<void> {
    const { host, random, name } = this.options;
    await using producer = ottla.producer({
      transactionalId: name,
      transactionTimeoutMs: this.onLinksMs(TRANSACTION_TIMEOUT_MS),
      lingerMs: 2,
    });
    const deliberateAbort = new Error("the transaction is aborted on purpose");
    while (!this.stopping.aborted) {
      const value = `${(this.#transactions += 1)}`.padEnd(20 + random.below(400), ".");
      try {
        await producer.transaction(async (tx) => {
          const send = async (topic: string, partition: number): Promise<void> => {
            const key = topic === CATALOG_TOPIC ? `k${random.below(KEYS)}` : null;
            const { offset } = await tx.send(topic, { key, value, partition });
            this.values.set(`${topic}-${partition}@${offset}`, value);
          };
          await Promise.all([send(ARCHIVE_TOPIC, 0), send(ARCHIVE_TOPIC, 1), send(CATALOG_TOPIC, 0)]);
          // These span segments and extents.
          for (let left = random.below(8) === 0 ? random.below(8) : 0; left > 0; left -= 1) {
            await delay(host.clock, random.below(SEND_EVERY_MS));
            await send(ARCHIVE_TOPIC, 0);
          }
          if (random.below(4) === 0) throw deliberateAbort;
        });
      } catch (error) {
        if (error !== deliberateAbort) throw error;
      }
      await delay(host.clock, random.below(2 * SEND_EVERY_MS));
    }
  }
}
