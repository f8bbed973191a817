import type { Random } from "@ottla/host";
import type { FetchPartition, FetchRequest } from "./fetch.ts";

type PartitionId = Pick<FetchPartition, "topicId" | "partition">;

/**
 * Gives each partition of a connection its turn when the broker returns less than the client allows. Some clients, such as kafkajs, name
 * their partitions in the same order in each request, and would get only the first ones. So a fetch begins with the first partition that the
 * previous response had no room for. That partition's first batch is then returned whatever its size.
 */
export class FetchOrder {
  #leftOut: PartitionId | null = null;

  /** The index of the partition to read first. */
  firstOf({ partitions, startPartition }: Pick<FetchRequest, "partitions" | "startPartition">, random: Random): number {
    const leftOut = this.#leftOut;
    if (partitions.length <= 1 || (leftOut === null && startPartition === "first")) return 0;
    const index = leftOut === null ? -1 : partitions.findIndex((each) => isSame(each, leftOut));
    // A client that alternates between sets of partitions does not name the one that was left out. Chance then gives each its turn.
    return index >= 0 ? index : random.below(partitions.length);
  }

  /** @param first the partition that the fetch has read first
   * @param leftOut the first partition whose records the response had no room for */
  onResponse(first: PartitionId | undefined, leftOut: PartitionId | undefined): void {
    if (leftOut !== undefined) this.#leftOut = { topicId: leftOut.topicId, partition: leftOut.partition };
    else if (first !== undefined && this.#leftOut !== null && isSame(first, this.#leftOut)) this.#leftOut = null;
  }
}

function isSame(one: PartitionId, other: PartitionId): boolean {
  return one.partition === other.partition && one.topicId === other.topicId;
}
