import type { Ottla } from "@ottla/client";
import { delay } from "@ottla/host";
import { WORKER_GROUP } from "../invariants/group-ownership.ts";
import { skippingDamage } from "./damaged-offsets.ts";
import { RestartingProgram, type RestartingProgramOptions } from "./restarting-program.ts";

/** During a rebalance, a member that takes longer than this to process its records loses its partitions. */
const REBALANCE_TIMEOUT_MS = 5_000;

export interface WorkerOptions extends RestartingProgramOptions {
  /** The rack of the member; empty for none. */
  readonly rack: string;
  /** Called when the member gets records of a partition. */
  onDelivered(clientId: string, partition: number, fromOffset: number, untilOffset: number): void;
}

/** A simulated consumer group member that only reads. At times it is slow, leaves and joins again, or loses its connection. */
export class Worker extends RestartingProgram<WorkerOptions> {
  constructor(options: WorkerOptions) {
    const errorPrefix = "work";
    super(options, errorPrefix);
  }

  /**
   * Consumes until `leavesAtMs` or an error. The base class then calls this again with a new client, so the member leaves its group and
   * rejoins it.
   */
  protected async work(ottla: Ottla, clientId: string, leavesAtMs: number): Promise<void> {
    try {
      await this.#consume(ottla, clientId, leavesAtMs);
    } catch (error) {
      await this.countErrorAndPause(error); // the client stays connected meanwhile
    }
  }

  async #consume(ottla: Ottla, clientId: string, leavesAtMs: number): Promise<void> {
    const { host, random, topic, rack, onDelivered } = this.options;
    await using consumer = ottla.consumer({
      ...this.options.member,
      group: WORKER_GROUP,
      topics: [topic],
      rack,
      signal: this.stopping,
      rebalanceTimeoutMs: REBALANCE_TIMEOUT_MS,
      autoCommitIntervalMs: 1_000,
    });
    // When the function fails at records that are damaged in every replica, `skippingDamage` seeks past them and calls it again.
    await skippingDamage(consumer, topic, async () => {
      for await (const { partition, records } of consumer.batches()) {
        const [first, last] = [records[0], records.at(-1)];
        if (first && last) onDelivered(clientId, partition, first.offset, last.offset + 1);
        // The rest of the loop injects faults, until the simulation ends them.
        if (this.faultsEnded) continue;
        if (random.below(30) === 0) await delay(host.clock, random.below(2 * REBALANCE_TIMEOUT_MS));
        if (random.below(100) === 0) await this.loseConnection(15_000);
        if (host.clock.monotonicMs() > leavesAtMs) return;
      }
    });
  }
}
