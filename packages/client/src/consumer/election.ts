// Elects one of several processes: it is the group member that gets partition 0 of a topic. The election only avoids contention. The
// elected process must still fence its predecessors, which may be running too.
import { forwardAbort, onAbort } from "@ottla/runtime";
import type { Cluster } from "../connection/cluster.ts";
import type { TopicPartition } from "../records.ts";
import type { Consumer } from "./consumer.ts";
import type { GroupConsumerOptions } from "./options.ts";

/** What a process knows of its own role. */
interface Standing {
  readonly isLeading: boolean;
  /** Begins to lead without being elected. */
  takeOver(): void;
}

export interface Candidate {
  /** The name of the topic, and of the group. */
  readonly name: string;
  /** Over Kafka's protocol, another process takes over this long after a kill. */
  readonly sessionTimeoutMs: number;
  createMember(options: GroupConsumerOptions): Consumer<unknown>;
  /** The work of the elected process. The signal aborts when its term is over. */
  lead(signal: AbortSignal): Promise<void>;
  /** Runs in every process, whether it leads or not, until the signal aborts. */
  watch(standing: Standing, signal: AbortSignal): Promise<never>;
  /** Whether an error is a real failure although the signal has aborted. By default, the election assumes that the abort caused it. */
  countsAfterAbort?(error: unknown): boolean;
}

/** Stays in the group until `stop` aborts, the member is closed, `lead` resolves, or something fails.
 * @throws the first failure */
export async function standForElection(cluster: Cluster, candidate: Candidate, stop: AbortSignal): Promise<void> {
  const { name, sessionTimeoutMs } = candidate;
  const ending = new AbortController();
  using _ = forwardAbort(stop, ending);
  const failures: unknown[] = [];
  /** Ends the membership when `work` ends, unless the signal has interrupted it. */
  const supervise = async (work: (signal: AbortSignal) => Promise<void>, signal: AbortSignal): Promise<void> => {
    try {
      await work(signal);
    } catch (error) {
      if (signal.aborted && candidate.countsAfterAbort?.(error) !== true) return;
      failures.push(error);
    }
    ending.abort();
  };

  /** null while this process does not lead. */
  let term: AbortController | null = null;
  let termsEnded = Promise.resolve();
  const beginTerm = (): void => {
    if (term !== null || ending.signal.aborted) return;
    term = new AbortController();
    const { signal } = term;
    // A rebalance waits only so long for `onRevoked`, so the previous term may still be ending.
    termsEnded = termsEnded.then(() => (signal.aborted ? undefined : supervise(() => candidate.lead(signal), signal)));
  };
  const resign = (): Promise<void> => {
    term?.abort();
    term = null;
    return termsEnded;
  };
  onAbort(ending.signal, () => void resign());

  const hasFirst = (partitions: readonly TopicPartition[]): boolean => partitions.some(({ partition }) => partition === 0);
  const onRevoked = async (partitions: readonly TopicPartition[]): Promise<void> => {
    if (hasFirst(partitions)) await resign();
  };
  const member = candidate.createMember({
    group: name,
    topics: [name],
    autoCommit: false,
    ...(cluster.traits.hasClassicGroups ? { sessionTimeoutMs } : {}),
    onAssigned(partitions) {
      if (hasFirst(partitions)) beginTerm();
    },
    onRevoked,
    onLost: onRevoked,
  });
  member.pause();
  const standing: Standing = {
    get isLeading() {
      return term !== null;
    },
    takeOver: beginTerm,
  };
  const watching = supervise((signal) => candidate.watch(standing, signal), ending.signal);
  await supervise((signal) => member.run({ signal, eachBatch: () => {} }), ending.signal);
  await resign();
  await Promise.all([watching, member.close()]);
  if (failures.length > 0) throw failures[0];
}
