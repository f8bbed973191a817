import type { ClientContext } from "../client-context.ts";
import { lockThread, type MemberInfo } from "./lock-thread.ts";
import type { StartedRecords } from "./started-records.ts";

export interface ThreadMembershipOptions extends Pick<MemberInfo, "group" | "memberId"> {
  readonly topics: () => MemberInfo["topics"];
  readonly client: ClientContext;
  readonly started: StartedRecords;
  readonly onTakeoverEnded: () => void;
  /** Called when the thread cannot be used, or has failed. */
  readonly onNoThread: () => void;
}

/** The registration of one share consumer with the {@link lockThread}. Warns if the consumer has to work without the thread. */
export class ThreadMembership implements Disposable {
  readonly #options: ThreadMembershipOptions;
  /** null without the thread. */
  readonly #id: number | null = null;
  /** Summarizes the last update, so that the same one is not sent again. */
  #lastSent = "";

  constructor(options: ThreadMembershipOptions) {
    this.#options = options;
    const { client, started, onTakeoverEnded } = options;
    const onFailed = (why: string): void => {
      this.#goWithoutThread(why);
      started.endTakeover();
      onTakeoverEnded();
    };
    if (client.threadOptions === "not-cloneable")
      this.#goWithoutThread("an option of the client is a function, which a thread cannot call");
    else if (client.threadOptions !== "own-host") this.#id = lockThread.add(client.cluster.host.clock, { onTakeoverEnded, onFailed });
  }

  /** Tells the thread the lock duration, the topics and the brokers that may hold locks for this member, if any of them has changed.
   * @param nodes a set that only grows */
  update(lockMs: number, nodes: ReadonlySet<number>): void {
    const { client, group, memberId, started } = this.#options;
    const topics = this.#options.topics();
    const summary = `${lockMs} ${nodes.size} ${topics.length}`;
    if (this.#id === null || typeof client.threadOptions === "string" || summary === this.#lastSent) return;
    this.#lastSent = summary;
    lockThread.update(this.#id, {
      options: client.threadOptions,
      group,
      memberId,
      topics,
      nodes: [...nodes],
      lockMs,
      started: started.memory,
    });
  }

  [Symbol.dispose](): void {
    if (this.#id !== null) lockThread.delete(this.#id);
  }

  #goWithoutThread(why: string): void {
    this.#options.onNoThread();
    this.#options.client.cluster.warnOnce(
      { group: this.#options.group, error: why },
      `this worker has no thread to renew its record locks: ${why}. A job that blocks the event loop for longer than share.record.lock.duration.ms will be delivered again`,
    );
  }
}
