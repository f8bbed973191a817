import { BoundedMap, type Clock, delay } from "@ottla/host";
import { type pb, ProtocolError } from "@ottla/protocol";
import type { OffsetLease } from "../../operations/groups/group-offsets.ts";
import type { ClientConnection } from "../client-connection.ts";

/**
 * How long a request that may be late waits for its connection to close. A client closes a connection that it abandons, and TCP delivers
 * that right behind the request, or one retransmission later.
 */
const CLOSE_WAIT_MS = 500;
/** A client whose offsets were rejected this often in a row aborts instead of retrying, and an abort ends its lease. */
const REJECTIONS_MAX = 2;
const ENTRIES_PER_CONNECTION_MAX = 1000;
const PRODUCERS_MAX = 100_000;

type NumberedReply = Pick<pb.JoinTransactionReply, "number" | "isStale">;

/** What the controllers have told one connection. */
interface Learned {
  /** By producer id and epoch, the number of the transaction that the next request belongs to. */
  readonly numbers: BoundedMap<string, number>;
  /** By producer id and group: the lease, and how many commits in a row were rejected. */
  readonly leases: BoundedMap<string, { readonly id: number; readonly rejections: number }>;
}

/**
 * Keeps a request that arrives late, over a connection that its client has abandoned, from acting on the producer's next transaction (T4).
 * With transactions v1 the request does not say which transaction it belongs to, so its connection remembers that.
 * @see docs/internals/adr/0029-a-late-request-is-rejected-once.md
 */
export class LateRequests {
  readonly #clock: Clock;
  readonly #learned = new WeakMap<ClientConnection, Learned>();
  /** By producer id and epoch: when the newest connection that has carried its transactions was opened. */
  readonly #newestOpenedMs = new BoundedMap<string, number>(PRODUCERS_MAX);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Sends a command that adds to a transaction or ends it. Call this as soon as the request arrives: what the connection learns afterwards
   * says nothing about a request that was already sent.
   * @throws ProtocolError CONCURRENT_TRANSACTIONS if the request may be late; it succeeds when the client sends it again
   */
  async sendNumbered<Reply extends NumberedReply>(
    connection: ClientConnection,
    { transactionalId, producerId, producerEpoch }: pb.TransactionalProducer,
    send: (expectedNumber: number) => Promise<Reply>,
  ): Promise<Reply> {
    const { numbers } = this.#learnedBy(connection);
    const key = `${producerId} ${producerEpoch}`;
    // No transaction precedes the first of an epoch, so any connection may act on that one.
    let reply = await send(numbers.get(key) ?? 1);
    // kafkajs and other clients that do not name their software may not retry. They get an error only with evidence that they have left.
    if (reply.isStale && connection.softwareName === "" && (await this.#seemsInUse(connection, key))) reply = await send(reply.number);
    numbers.set(key, reply.number);
    if (reply.isStale)
      throw new ProtocolError(
        "CONCURRENT_TRANSACTIONS",
        `The request may belong to an earlier transaction of "${transactionalId}"; try again`,
      );
    if (!this.#isReplaced(connection, key)) this.#newestOpenedMs.set(key, connection.openedMs);
    return reply;
  }

  /** The lease for a commit of offsets. Call this as soon as the request arrives. */
  leaseOf(connection: ClientConnection, producerId: number, group: string): OffsetLease {
    const { leases } = this.#learnedBy(connection);
    const key = `${producerId} ${group}`;
    // kafkajs retries TxnOffsetCommit only after UNKNOWN_TOPIC_OR_PARTITION: it has other names for the coordinator's errors than it looks for.
    const staleError = connection.softwareName === "" ? "UNKNOWN_TOPIC_OR_PARTITION" : "COORDINATOR_LOAD_IN_PROGRESS";
    const { id = 0, rejections = 0 } = leases.get(key) ?? {};
    const onReply: OffsetLease["onReply"] = async ({ lease, isStale }) => {
      const isTrusted = isStale && rejections >= REJECTIONS_MAX;
      leases.set(key, { id: lease || (leases.get(key)?.id ?? 0), rejections: isStale && !isTrusted ? rejections + 1 : 0 });
      return isTrusted && (await this.#staysOpen(connection));
    };
    return { id, staleError, onReply };
  }

  async #seemsInUse(connection: ClientConnection, key: string): Promise<boolean> {
    return !this.#isReplaced(connection, key) && (await this.#staysOpen(connection)) && !this.#isReplaced(connection, key);
  }

  #staysOpen({ context }: ClientConnection): Promise<boolean> {
    return delay(this.#clock, CLOSE_WAIT_MS, context.signal).then(
      () => true,
      () => false,
    );
  }

  #isReplaced({ openedMs }: ClientConnection, key: string): boolean {
    return openedMs < (this.#newestOpenedMs.get(key) ?? openedMs);
  }

  #learnedBy(connection: ClientConnection): Learned {
    let learned = this.#learned.get(connection);
    if (learned === undefined) {
      learned = { numbers: new BoundedMap(ENTRIES_PER_CONNECTION_MAX), leases: new BoundedMap(ENTRIES_PER_CONNECTION_MAX) };
      this.#learned.set(connection, learned);
    }
    return learned;
  }
}
