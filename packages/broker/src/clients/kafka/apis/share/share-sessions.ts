import { ProtocolError, type Uuid } from "@ottla/protocol";
import { memberKey } from "../../../../share-groups/share-groups.ts";
import { epochAfter } from "../records/fetch-session.ts";
import { topicPartitionKey } from "./topic-partition-key.ts";

/** The session epoch of a request that begins a session. */
export const INITIAL_EPOCH = 0;
/** The session epoch of a request that closes the session, which releases the records that the member has acquired. */
export const FINAL_EPOCH = -1;
/** Limit on the partitions of all sessions together: about 30 MB of memory. */
const PARTITIONS_MAX = 200_000;

export interface SharedPartition {
  readonly topicId: Uuid;
  readonly partition: number;
}

/**
 * A share session (KIP-932). The broker remembers the partitions that a member of a share group fetches, so that each request need only
 * contain changes.
 */
export class ShareSession {
  readonly group: string;
  readonly member: string;
  /** The epoch that the next request must carry. */
  epoch = 1;
  /** The disconnect signal of the connection that used the session last. The session ends when that connection closes. */
  disconnectSignal: AbortSignal | null = null;
  /** Removes the listener from {@link disconnectSignal}. */
  unbind = (): void => {};
  readonly #partitions = new Map<string, SharedPartition>();

  constructor(group: string, member: string) {
    this.group = group;
    this.member = member;
  }

  get partitions(): SharedPartition[] {
    return [...this.#partitions.values()];
  }

  get size(): number {
    return this.#partitions.size;
  }

  has({ topicId, partition }: SharedPartition): boolean {
    return this.#partitions.has(topicPartitionKey(topicId, partition));
  }

  change(added: readonly SharedPartition[], forgotten: readonly SharedPartition[]): void {
    for (const each of added) this.#partitions.set(topicPartitionKey(each.topicId, each.partition), each);
    for (const each of forgotten) this.#partitions.delete(topicPartitionKey(each.topicId, each.partition));
  }
}

/** The share sessions of a broker, one for each member of a share group. */
export class ShareSessions {
  readonly #sessionsMax: number;
  readonly #partitionsMax: number;
  readonly #onLost: (group: string, member: string) => void;
  readonly #sessions = new Map<string, ShareSession>();
  #totalPartitions = 0;

  /** @param options.slots limit on the number of sessions
   * @param options.onLost called when a member disconnects without having closed its session */
  constructor(options: { slots: number; partitionsMax?: number; onLost: (group: string, member: string) => void }) {
    this.#sessionsMax = options.slots;
    this.#partitionsMax = options.partitionsMax ?? PARTITIONS_MAX;
    this.#onLost = options.onLost;
  }

  /** Begins a session, in place of the member's former one.
   * @throws ProtocolError SHARE_SESSION_LIMIT_REACHED */
  open(group: string, member: string, connection: AbortSignal, partitions: readonly SharedPartition[]): ShareSession {
    this.close(group, member);
    if (this.#sessions.size >= this.#sessionsMax)
      throw new ProtocolError(
        "SHARE_SESSION_LIMIT_REACHED",
        `This broker has ${this.#sessions.size} share sessions, which is its limit (group.share.max.share.sessions)`,
      );
    const session = new ShareSession(group, member);
    this.#change(session, partitions, []);
    this.#sessions.set(memberKey(group, member), session);
    this.#bindToConnection(session, connection);
    return session;
  }

  /** Finds the session of a request, checks and advances its epoch, and applies the changes to its partitions.
   * @throws ProtocolError SHARE_SESSION_NOT_FOUND, INVALID_SHARE_SESSION_EPOCH, SHARE_SESSION_LIMIT_REACHED */
  advanceSession(
    { group, member, epoch }: { readonly group: string; readonly member: string; readonly epoch: number },
    connection: AbortSignal,
    added: readonly SharedPartition[] = [],
    forgotten: readonly SharedPartition[] = [],
  ): ShareSession {
    const session = this.get(group, member);
    if (session.epoch !== epoch)
      throw new ProtocolError(
        "INVALID_SHARE_SESSION_EPOCH",
        `The share session of member "${member}" is at epoch ${session.epoch}, but the request has epoch ${epoch}: start a new session`,
      );
    session.epoch = epochAfter(epoch);
    this.#change(session, added, forgotten);
    this.#bindToConnection(session, connection);
    return session;
  }

  /** @throws ProtocolError SHARE_SESSION_NOT_FOUND */
  get(group: string, member: string): ShareSession {
    const session = this.#sessions.get(memberKey(group, member));
    if (session) return session;
    throw new ProtocolError(
      "SHARE_SESSION_NOT_FOUND",
      `Member "${member}" of share group "${group}" has no session on this broker: start a new session`,
    );
  }

  close(group: string, member: string): void {
    const key = memberKey(group, member);
    const session = this.#sessions.get(key);
    if (!session) return;
    session.unbind();
    this.#totalPartitions -= session.size;
    this.#sessions.delete(key);
  }

  #change(session: ShareSession, added: readonly SharedPartition[], forgotten: readonly SharedPartition[]): void {
    if (this.#totalPartitions + added.filter((each) => !session.has(each)).length > this.#partitionsMax)
      throw new ProtocolError(
        "SHARE_SESSION_LIMIT_REACHED",
        `The share sessions of this broker have ${this.#totalPartitions} partitions already`,
      );
    this.#totalPartitions -= session.size;
    session.change(added, forgotten);
    this.#totalPartitions += session.size;
  }

  #bindToConnection(session: ShareSession, connection: AbortSignal): void {
    if (session.disconnectSignal === connection) return;
    session.unbind();
    session.disconnectSignal = connection;
    const onEnd = (): void => {
      const { group, member } = session;
      this.close(group, member);
      this.#onLost(group, member);
    };
    if (connection.aborted) return onEnd();
    connection.addEventListener("abort", onEnd, { once: true });
    session.unbind = () => connection.removeEventListener("abort", onEnd);
  }
}
