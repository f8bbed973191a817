/** How long a worker has to reconnect. A live worker needs about a second, and the jobs of a killed worker wait this long. */
const RECONNECT_MS = 5_000;

export interface GroupMemberId {
  readonly group: string;
  readonly member: string;
}

/**
 * The workers whose connection was reset, and which keep their locks for the time being. A reset may mean that the process has died, or
 * that a proxy has closed the connection of a worker that is still running its jobs. Only a reconnect tells the two apart.
 */
export class DisconnectedMembers {
  readonly #waiting = new Map<string, GroupMemberId & { leftMs: number }>();

  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  add(key: string, { group, member }: GroupMemberId): void {
    this.#waiting.set(key, { group, member, leftMs: RECONNECT_MS });
  }

  delete(key: string): void {
    this.#waiting.delete(key);
  }

  /** Restarts the wait for a worker that is alive, but cannot reconnect while its event loop is blocked. */
  prolong(key: string): void {
    const waiting = this.#waiting.get(key);
    if (waiting !== undefined) waiting.leftMs = RECONNECT_MS;
  }

  /**
   * Lets time pass, and returns the workers whose locks are to be released. The time counts only in groups that have a connected member. In
   * any other group nobody could take the jobs, and the cause may be a proxy that is down for all workers.
   * @param lockingGroups the groups that have locked records; in other groups there is nothing to wait for
   */
  takeOverdue(elapsedMs: number, connectedGroups: ReadonlySet<string>, lockingGroups: ReadonlySet<string>): GroupMemberId[] {
    const overdue: GroupMemberId[] = [];
    for (const [key, waiting] of this.#waiting) {
      if (connectedGroups.has(waiting.group)) waiting.leftMs -= elapsedMs;
      if (waiting.leftMs <= 0) overdue.push(waiting);
      if (waiting.leftMs <= 0 || !lockingGroups.has(waiting.group)) this.#waiting.delete(key);
    }
    return overdue;
  }
}
