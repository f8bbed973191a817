import { ConsumeError, type Consumer } from "@ottla/client";

interface DamagedOffsets {
  readonly partition: number;
  readonly fromOffset: number;
  readonly untilOffset: number;
}

/** The offsets that a consumer cannot read because they are damaged in every copy; null for other errors. */
export function damagedOffsetsOf(error: unknown): DamagedOffsets | null {
  if (!(error instanceof ConsumeError) || error.error !== "KAFKA_STORAGE_ERROR" || error.partition === null) return null;
  const damaged = error.details?.damagedOffsets;
  return damaged === undefined ? null : { partition: error.partition, ...damaged };
}

/**
 * Calls `read` until it succeeds. Each time it fails at records that are damaged in every copy, the consumer seeks to the offset after
 * them.
 * @param read continues at the present position of the consumer
 * @param onDamaged called with the offsets that are skipped
 */
export async function skippingDamage(
  consumer: Pick<Consumer<unknown>, "seek">,
  topic: string,
  read: () => Promise<void>,
  onDamaged: (offsets: DamagedOffsets) => void = () => {},
): Promise<void> {
  for (;;)
    try {
      return await read();
    } catch (error) {
      const damaged = damagedOffsetsOf(error);
      if (damaged === null) throw error;
      onDamaged(damaged);
      await consumer.seek({ topic, partition: damaged.partition }, damaged.untilOffset);
    }
}
