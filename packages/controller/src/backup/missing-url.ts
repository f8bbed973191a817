import { type Clock, delay, type Logger } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import type { Replica } from "../replica.ts";
import type { ActiveBackup, BackupStatus } from "./active-backup.ts";
import { MAX_SILENCE_MS } from "./barrier.ts";
import { backupOf, changeBackup, commit } from "./commit.ts";
import { problem } from "./problems.ts";
import { damageProblems } from "./remote-damage.ts";

export interface MissingUrlOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly nodeId: number;
  readonly replica: Replica;
}

/**
 * Takes the coordinator's place on an active controller without remote.storage.url, in a cluster that has had a backup. Either the backup
 * was turned off, or only this node lacks the setting. To find out, this class commits barriers (see barrier.ts), to which only brokers
 * with the setting respond.
 */
export class MissingUrl implements ActiveBackup {
  readonly #options: MissingUrlOptions;
  readonly #leadership = new AbortController();
  #probing = false;
  /** A broker that has remote.storage.url. Null until a broker responds to a barrier, and again after a barrier to which none responds. */
  #brokerWithUrl: number | null = null;
  #responded = false;

  constructor(options: MissingUrlOptions) {
    this.#options = options;
    void this.#probe();
  }

  status(): BackupStatus | null {
    if (this.#brokerWithUrl === null) return null;
    const { clock, nodeId, replica } = this.#options;
    const { completeToMs } = backupOf(replica.state);
    const lagMs = completeToMs === 0 ? 0 : Math.max(clock.wallMs() - completeToMs, 0);
    return {
      url: "",
      lagMs,
      lacksNewestPoint: false,
      problems: [problem(this.#reason(), { nodeId }), ...damageProblems(replica.state)],
      warnings: [],
      checkedMs: 0,
      verifiedMs: 0,
      isWorking: false,
    };
  }

  onReport(nodeId: number): void {
    const isNews = this.#brokerWithUrl === null;
    this.#brokerWithUrl ??= nodeId;
    this.#responded = true;
    if (isNews) this.#options.logger.warn({}, this.#reason());
    if (!this.#probing) void this.#probe();
  }

  whyRejectUpload(): null {
    return null;
  }

  request(): false {
    return false;
  }

  missingInNewStore(): [] {
    return [];
  }

  onCommitted(): void {}

  tick(): void {}

  close(): void {
    this.#leadership.abort();
  }

  #reason(): string {
    return `No restore points are made: the active controller has no remote.storage.url, but broker ${this.#brokerWithUrl} has; give every node the same value`;
  }

  async #probe(): Promise<void> {
    const { clock, logger, replica } = this.#options;
    const { signal } = this.#leadership;
    const write = (change: (before: pb.BackupRecord) => Partial<pb.BackupRecord>): Promise<unknown> =>
      commit(replica.proposer, signal, (entry) => changeBackup(entry, change));
    this.#probing = true;
    try {
      do {
        this.#responded = false;
        await write(({ barrier }) => ({ barrier: barrier + 1, pending: true }));
        await delay(clock, MAX_SILENCE_MS, signal);
      } while (this.#responded);
      this.#brokerWithUrl = null;
      await write(() => ({ pending: false }));
    } catch (error) {
      if (!signal.aborted) logger.warn({ error }, "Cannot find out whether other nodes have remote.storage.url");
    } finally {
      this.#probing = false;
    }
  }
}
