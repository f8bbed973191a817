import { messageOf } from "@ottla/host";
import { errorName, ProtocolError } from "@ottla/protocol";
import type { ControllerLink } from "../../membership/link.ts";
import type { SharePartition } from "../share-partition.ts";

const TIMEOUT_MS = 5_000;
/** After these errors the change is written again. Any other error closes the share partition. */
const RETRIABLE_ERRORS = new Set([
  "REQUEST_TIMED_OUT",
  "NOT_CONTROLLER",
  "THROTTLING_QUOTA_EXCEEDED",
  "COORDINATOR_NOT_AVAILABLE",
  "NETWORK_EXCEPTION",
]);

/** The partitions whose changes go into one command, and the outcome for each: its error, or null if it has none. */
interface WriteBatch {
  readonly partitions: Set<SharePartition>;
  readonly outcomes: Promise<ReadonlyMap<SharePartition, ProtocolError | null>>;
}

/**
 * Writes the progress of share groups to the controllers. One command is in flight at a time, and changes made meanwhile are batched into
 * the next, so the cost hardly depends on the number of acknowledgements.
 */
export class ProgressWriter {
  readonly #link: Pick<ControllerLink, "command">;
  /** The batch that collects changes until the previous command has completed; null if none is waiting. */
  #next: WriteBatch | null = null;
  /** Resolves when the command of the newest batch has completed. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(link: Pick<ControllerLink, "command">) {
    this.#link = link;
  }

  /**
   * Resolves once the controllers have committed all changes that were made in the share partition up to now.
   * @throws ProtocolError that closed the share partition, or one of `RETRIABLE_ERRORS`, after which the changes may or may not be
   *   committed
   */
  async write(partition: SharePartition): Promise<void> {
    const batch = (this.#next ??= this.#startBatch());
    batch.partitions.add(partition);
    const error = (await batch.outcomes).get(partition) ?? null;
    if (error !== null) throw error;
  }

  #startBatch(): WriteBatch {
    const partitions = new Set<SharePartition>();
    const outcomes = this.#last.then(() => {
      this.#next = null;
      return this.#send(partitions);
    });
    this.#last = outcomes;
    return { partitions, outcomes };
  }

  async #send(partitions: ReadonlySet<SharePartition>): Promise<ReadonlyMap<SharePartition, ProtocolError | null>> {
    const outcomes = new Map<SharePartition, ProtocolError | null>();
    const changed = [...partitions].flatMap((partition) => {
      // The change of a closed partition is dropped: the next leader may already have read the state without it.
      if (partition.closeReason !== null) {
        outcomes.set(partition, partition.closeReason);
        return [];
      }
      const change = partition.stored.takeChange();
      return change === null ? [] : [{ partition, change }];
    });
    if (changed.length === 0) return outcomes;
    const fail = ({ partition, change }: (typeof changed)[number], error: ProtocolError): void => {
      outcomes.set(partition, error);
      if (RETRIABLE_ERRORS.has(error.error)) partition.stored.onFailed(change);
      else partition.close(error);
    };
    try {
      const reply = await this.#link.command("writeShareProgress", { changes: changed.map(({ change }) => change) }, TIMEOUT_MS);
      for (const [at, one] of changed.entries()) {
        const { errorCode = 0, errorMessage = "" } = reply.outcomes[at] ?? {};
        if (errorCode !== 0) fail(one, new ProtocolError(errorName(errorCode), errorMessage));
        else if (one.partition.stored.onCommitted()) one.partition.wakeNext();
      }
    } catch (error) {
      const why = error instanceof ProtocolError ? error : new ProtocolError("REQUEST_TIMED_OUT", messageOf(error));
      for (const one of changed) fail(one, why);
    }
    return outcomes;
  }
}
