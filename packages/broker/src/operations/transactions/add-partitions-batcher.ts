import type { pb } from "@ottla/protocol";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { joinTransaction } from "./transactions.ts";

interface PendingJoin {
  readonly context: RequestContext;
  readonly partition: pb.TopicPartitions;
  resolve(transaction: number | Promise<number>): void;
}

/**
 * Adds partitions to transactions at the controllers. All partitions to which a producer writes in one turn of the event loop are added
 * with one command, because each command is an entry of the controllers' log.
 */
export class AddPartitionsBatcher {
  readonly #waiting = new Map<string, PendingJoin[]>();

  /** Like {@link joinTransaction}, for one partition.
   * @param onlyCheck only verify that the partition is already part of the transaction, without adding it
   * @returns the transaction's number; a producer's transactions are numbered within each epoch */
  join(
    components: Components<"access" | "clock" | "controllerLink" | "image">,
    context: RequestContext,
    producer: pb.TransactionalProducer,
    partition: pb.TopicPartitions,
    onlyCheck: boolean,
  ): Promise<number> {
    const key = `${producer.producerId} ${producer.producerEpoch} ${onlyCheck} ${producer.transactionalId}`;
    return new Promise((resolve) => {
      const waiting = this.#waiting.get(key);
      if (waiting) return void waiting.push({ context, partition, resolve });
      const all: PendingJoin[] = [{ context, partition, resolve }];
      this.#waiting.set(key, all);
      components.clock.soon(() => {
        this.#waiting.delete(key);
        const sendJoin = async (requestContext: RequestContext, partitions: pb.TopicPartitions[]): Promise<number> =>
          (await joinTransaction(components, requestContext, { producer, partitions, group: "", onlyCheck, expectedNumber: 0 })).number;
        const combinedJoin = sendJoin(
          context,
          all.map((each) => each.partition),
        );
        // If the command fails, each partition is retried alone, so that only the partitions that caused the error fail.
        for (const each of all)
          each.resolve(all.length === 1 ? combinedJoin : combinedJoin.catch(() => sendJoin(each.context, [each.partition])));
      });
    });
  }
}
