const LEAVE_EPOCH = -1;

/** A heartbeat, or a fetch, which has no epoch. */
export interface WorkerRequest {
  readonly group: string;
  readonly memberId: string;
  readonly memberEpoch?: number;
}

interface Connection {
  readonly closed: Promise<unknown>;
}

/**
 * The workers of share groups, as their requests show them. The controllers keep these members only in memory, so after an election a
 * group seems empty until the next heartbeats.
 */
export class ShareWorkers {
  /** By group and member id, the open connections of each member that has joined and not left. */
  readonly #groups = new Map<string, Map<string, Set<Connection>>>();

  record(connection: Connection, { group, memberId, memberEpoch }: WorkerRequest): void {
    const members = this.#groups.get(group) ?? new Map<string, Set<Connection>>();
    this.#groups.set(group, members);
    if (memberEpoch === LEAVE_EPOCH) members.delete(memberId);
    else if (memberEpoch !== undefined && !members.has(memberId)) members.set(memberId, new Set());
    const connections = members.get(memberId);
    if (connections === undefined || connections.has(connection)) return;
    connections.add(connection);
    void connection.closed.then(() => connections.delete(connection));
  }

  /** `away`: workers have lost their connections without leaving. They may have ended, or may be about to reconnect. */
  stateOf(group: string): "connected" | "away" | "none" {
    const members = [...(this.#groups.get(group)?.values() ?? [])];
    if (members.length === 0) return "none";
    return members.some((connections) => connections.size > 0) ? "connected" : "away";
  }

  forget(group: string): void {
    this.#groups.delete(group);
  }
}
