import { ProtocolError, type Uuid } from "@ottla/protocol";
import type { Partition } from "./partition.ts";
import { logName, parseLogName, type PartitionEnvironment } from "./environment.ts";

/** Removes the logs of deleted topics, and of partitions that were reassigned to other brokers. */
export class LogRemovals {
  readonly #environment: PartitionEnvironment;
  /** By {@link logName}. */
  readonly #running = new Map<string, Promise<void>>();

  constructor(environment: PartitionEnvironment) {
    this.#environment = environment;
  }

  /** Resolves once no log of this name is being removed, so that a new one may be opened. */
  async whenRemoved(name: string): Promise<void> {
    await this.#running.get(name);
  }

  /** Resolves once nothing is being removed. */
  async whenIdle(): Promise<void> {
    await Promise.all(this.#running.values());
  }

  /** Closes a partition that was reassigned to other brokers, and removes its log once nothing uses it.
   * @param replicas the brokers that hold the partition now */
  removeReassigned(partition: Partition, replicas: readonly number[]): void {
    const { logger, directory } = this.#environment;
    const { topicId, index, topicName } = partition;
    const name = logName(topicId, index);
    partition.close(
      new ProtocolError(
        "NOT_LEADER_OR_FOLLOWER",
        `Partition ${index} of topic ${topicName} has been reassigned to brokers ${replicas.join(", ")}: refresh the metadata`,
      ),
    );
    logger.info(
      { topic: topicName, partition: index, replicas },
      `Removing the log of partition ${index} of topic ${topicName}, which was reassigned to brokers ${replicas.join(", ")}`,
    );
    const removed = partition
      .whenLogReleased()
      .then(() => directory.removeLog(name))
      .catch((error: unknown) =>
        logger.error(
          { topic: topicName, partition: index, err: error },
          "Cannot remove the log of a partition that was reassigned to other brokers",
        ),
      )
      .finally(() => this.#running.delete(name));
    this.#running.set(name, removed);
  }

  /** Removes all logs of a deleted topic. None of them may be open. */
  async removeTopic(topicId: Uuid): Promise<void> {
    const { directory } = this.#environment;
    for (const name of directory.names().filter((each) => parseLogName(each)?.topicId === topicId)) {
      await this.whenRemoved(name);
      await directory.removeLog(name);
    }
  }
}
