// The one measure of free space for balances, drains and the placement of new partitions.
import { type pb, uuidFromBytes } from "@ottla/protocol";

/** The space above log.min.free.bytes that a broker keeps for its logs to grow. A disk that has only logs is filled to 80 % at most. */
function reserveBytes({ limitBytes, logBytes }: pb.DiskUse, incomingBytes: number): number {
  return limitBytes + (logBytes + incomingBytes) / 4;
}

/**
 * Whether half of the reserve is gone, as on a disk that has only logs and is 89 % full. A disk gets replicas only while it keeps its
 * whole reserve, so no move makes it run out.
 */
export function isRunningOut(disk: pb.DiskUse | undefined): boolean {
  return disk !== undefined && disk.spareBytes <= reserveBytes(disk, 0) / 2;
}

/**
 * The brokers' disks as they will be when the copies that have been claimed are complete. A replica that is moving away still counts,
 * because it is deleted last. A broker that has not reported its disk counts as having room.
 */
export class DiskSpace {
  readonly #disks: ReadonlyMap<number, pb.DiskUse>;
  readonly #incomingBytes = new Map<number, number>();
  /** The sizes of each broker's largest logs, by {@link logKey}. Filled on demand. */
  readonly #listedSizes = new Map<number, Map<string, number>>();

  /** @param partitions those that are being reassigned claim the space that their new replicas have yet to take */
  constructor(disks: ReadonlyMap<number, pb.DiskUse>, partitions: Iterable<pb.PartitionRecord> = []) {
    this.#disks = disks;
    for (const record of partitions)
      for (const nodeId of record.adding) this.claim(nodeId, Math.max(0, this.sizeOf(record) - (this.#listedSize(record, nodeId) ?? 0)));
  }

  /** The size of a replica, or an upper bound if it is not among the largest of its broker. A new replica is as large as the leader's. */
  sizeOf(record: pb.PartitionRecord, nodeId: number = record.leader): number {
    const listed = this.#listedSize(record, nodeId);
    const disk = this.#disks.get(nodeId);
    if (listed !== undefined || !disk) return listed ?? 0;
    const unlistedBytes = disk.largestLogs.reduce((left, { sizeBytes }) => left - sizeBytes, disk.logBytes);
    return Math.min(unlistedBytes, disk.largestLogs.at(-1)?.sizeBytes ?? 0);
  }

  claim(nodeId: number, bytes: number): void {
    this.#incomingBytes.set(nodeId, (this.#incomingBytes.get(nodeId) ?? 0) + bytes);
  }

  /** How much more the broker can store before it rejects writes. Negative if more than that has been claimed. */
  spareBytes(nodeId: number): number {
    return (this.#disks.get(nodeId)?.spareBytes ?? Infinity) - (this.#incomingBytes.get(nodeId) ?? 0);
  }

  isFull(nodeId: number): boolean {
    return this.#disks.get(nodeId)?.spareBytes === 0;
  }

  /** Whether the broker keeps its reserve if its logs grow by `bytes`, which may be negative. */
  hasRoom(nodeId: number, bytes: number): boolean {
    const disk = this.#disks.get(nodeId);
    return !disk || this.spareBytes(nodeId) - bytes > reserveBytes(disk, (this.#incomingBytes.get(nodeId) ?? 0) + bytes);
  }

  /**
   * Whether the disk of `from` is running out, and `bytes` are better kept on `to`. Brokers that share a disk report about the same free
   * space, and a move between them would free nothing. So `to` must be left with twice the space that `from` has.
   */
  canRelieve({ from, to }: { from: number; to: number }, bytes: number): boolean {
    if (!isRunningOut(this.#disks.get(from)) || !this.#disks.has(to)) return false;
    return this.hasRoom(to, bytes) && this.spareBytes(to) - bytes > 2 * this.spareBytes(from);
  }

  #listedSize(record: pb.PartitionRecord, nodeId: number): number | undefined {
    const list = (): Map<string, number> => new Map(this.#disks.get(nodeId)?.largestLogs.map((log) => [logKey(log), log.sizeBytes]));
    return this.#listedSizes.getOrInsertComputed(nodeId, list).get(logKey(record));
  }
}

function logKey({ topicId, partition }: Pick<pb.LogSize, "topicId" | "partition">): string {
  return `${uuidFromBytes(topicId)}-${partition}`;
}
