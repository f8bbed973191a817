import { backoffMs, delay, messageOf } from "@ottla/runtime";
import { ProtocolError } from "@ottla/protocol";
import type { Cluster } from "../../connection/cluster.ts";
import type { StoredOffsets } from "./coordinator.ts";
import type { TransactionalId } from "./transactional-id.ts";

/** Offsets that differ after this many repairs are being changed by somebody else. */
const MAX_REPAIRS = 3;
const RETRY = { firstMs: 10, maxMs: 500 };

interface ConfirmOptions {
  readonly cluster: Cluster;
  readonly id: TransactionalId;
  readonly timeoutMs: number;
}

/**
 * Reads back the offsets of a committed transaction, and commits them again if the group's coordinator has forgotten them. A failure is
 * logged and not thrown: the transaction's records are committed, so running it again would double them for certain.
 */
export async function confirmOffsets(stored: StoredOffsets, options: ConfirmOptions): Promise<void> {
  try {
    await readBackAndRepair(stored, options);
  } catch (error) {
    options.cluster.logger.error(
      { group: stored.group, error: messageOf(error) },
      `a transaction is committed, but Kafka may have dropped its offsets of group "${stored.group}" because of a delayed request, and they cannot be confirmed: ${messageOf(error)}. Unless a later commit replaces them, its records may be processed twice. Kafka 4 does not have this fault`,
    );
  }
}

async function readBackAndRepair(stored: StoredOffsets, { cluster, id, timeoutMs }: ConfirmOptions): Promise<void> {
  const { clock, random } = cluster.host;
  const untilMs = clock.monotonicMs() + timeoutMs;
  for (let attempt = 1, repairs = 0; ; attempt++) {
    try {
      const state = await stored.readBack({});
      if (state === "committed") return;
      if (state === "pending") throw new ProtocolError("UNSTABLE_OFFSET_COMMIT", `they are still pending after ${timeoutMs} ms`);
      if (repairs === MAX_REPAIRS) throw new Error(`the group has other offsets after ${repairs} more commits`);
      cluster.logger.warn({ group: stored.group }, "Kafka has dropped the offsets of a committed transaction; committing them again");
      await commitAgain(stored, id);
      repairs++;
    } catch (error) {
      if (!isWorthRetrying(error) || clock.monotonicMs() >= untilMs) throw error;
      await delay(clock, backoffMs(random, attempt, RETRY), cluster.closing);
    }
  }
}

/** The consumer has read from the topic, so one that is unknown has been deleted. */
function isWorthRetrying(error: unknown): boolean {
  return (
    error instanceof ProtocolError && error.retriable && error.error !== "UNKNOWN_TOPIC_OR_PARTITION" && error.error !== "UNKNOWN_TOPIC_ID"
  );
}

/** In a transaction, because a plain commit that is delayed in its turn could overwrite later offsets. */
async function commitAgain(stored: StoredOffsets, id: TransactionalId): Promise<void> {
  await id.begin(undefined);
  try {
    await stored.storeAgain(id.offsetTransaction);
  } catch (error) {
    await id.abort(error);
    throw error;
  }
  await id.commit();
}
