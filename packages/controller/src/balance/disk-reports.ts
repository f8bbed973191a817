import type { pb } from "@ottla/protocol";

/** Brokers report at least every 5 seconds. One of release 0.2.0 reports only while a balance runs. */
const MAX_AGE_MS = 15_000;

/** What the brokers have told the active controller about their disks. */
export class DiskReports {
  readonly #disks = new Map<number, pb.DiskUse>();
  readonly #receivedMs = new Map<number, number>();

  get byBroker(): ReadonlyMap<number, pb.DiskUse> {
    return this.#disks;
  }

  add(nodeId: number, disk: pb.DiskUse, nowMs: number): void {
    this.#disks.set(nodeId, disk);
    this.#receivedMs.set(nodeId, nowMs);
  }

  hasReportedAfter(nodeId: number, timeMs: number): boolean {
    return (this.#receivedMs.get(nodeId) ?? -Infinity) > timeMs;
  }

  dropStale(nowMs: number): void {
    for (const [nodeId, receivedMs] of this.#receivedMs) {
      if (receivedMs + MAX_AGE_MS > nowMs) continue;
      this.#disks.delete(nodeId);
      this.#receivedMs.delete(nodeId);
    }
  }

  clear(): void {
    this.dropStale(Infinity);
  }
}
