import type { Consumer, Ottla, ReceivedRecord } from "@ottla/client";
import type { Isolation } from "@ottla/records";

/** The errors of a cluster that cannot assign partitions to members: it was not upgraded, or has brokers of an older version. */
const unsupported: readonly string[] = ["UNSUPPORTED_VERSION", "INVALID_REQUEST"];

export interface MemberOptions {
  readonly group: string;
  readonly topics: readonly string[];
  readonly autoCommitIntervalMs: number;
  readonly isolation: Isolation;
  readonly rack: string;
  readonly signal: AbortSignal;
  /** Read until the whole group has reached the current end offsets. */
  readonly until?: "end";
}

/** Joins the group, whose members share the partitions.
 * @returns null if the cluster cannot assign partitions to members */
export async function joinGroup(ottla: Ottla, options: MemberOptions): Promise<Consumer<ReceivedRecord> | null> {
  const consumer = ottla.consumer(options);
  try {
    await consumer.assignment();
    return consumer;
  } catch (error) {
    await consumer.close();
    const { GroupError } = await import("@ottla/client");
    if (error instanceof GroupError && unsupported.includes(error.error)) return null;
    throw error;
  }
}
