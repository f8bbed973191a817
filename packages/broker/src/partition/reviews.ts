import { coalescedTimer, type Timer } from "@ottla/host";
import type { PartitionEnvironment } from "./environment.ts";
import type { Partition } from "./partition.ts";

const REVIEW_EVERY_MS = 500;

/**
 * Regularly lets leaders check whether their followers lag, and followers whether their disk has space. Partitions that are settled are
 * left out until something happens to them, so idle partitions cost nothing.
 */
export class Reviews {
  readonly #environment: PartitionEnvironment;
  readonly #all: () => readonly Partition[];
  readonly #due = new Set<Partition>();
  #timer: Timer;

  constructor(environment: PartitionEnvironment, all: () => readonly Partition[]) {
    this.#environment = environment;
    this.#all = all;
    this.#timer = this.#schedule();
  }

  /** Reviews the partition until it is settled. */
  add(partition: Partition): void {
    this.#due.add(partition);
  }

  stop(): void {
    this.#timer.cancel();
  }

  #schedule(): Timer {
    return coalescedTimer(this.#environment.clock, REVIEW_EVERY_MS, () => {
      this.#timer = this.#schedule();
      this.#review();
    });
  }

  #review(): void {
    const { peers, directory } = this.#environment;
    // These two concern every partition, and no partition is told of them. All stay due, so that they also notice the end of the trouble.
    const isBrokerInTrouble = peers.controllersLost || directory.freeSpace.full;
    if (isBrokerInTrouble) for (const partition of this.#all()) this.#due.add(partition);
    for (const partition of this.#due) {
      partition.checkLagAndDisk();
      if (!isBrokerInTrouble && partition.isSettled) this.#due.delete(partition);
    }
  }
}
