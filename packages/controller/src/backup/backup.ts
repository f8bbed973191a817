import { counter, gauge, type Host, type Logger, type Metric, type ObjectStore } from "@ottla/host";
import type { NodeConfig } from "@ottla/settings";
import type { Replica } from "../replica.ts";
import type { ActiveBackup } from "./active-backup.ts";
import { Coordinator } from "./coordinator.ts";
import { MAX_LISTED_PROBLEMS } from "./describe-backup.ts";
import { MissingUrl } from "./missing-url.ts";

export interface BackupOptions {
  readonly host: Host;
  readonly logger: Logger;
  readonly config: NodeConfig;
  readonly nodeId: number;
  /** Null without remote.storage.url. */
  readonly store: ObjectStore | null;
}

/** Starts the backup work when this controller becomes the active controller, and ends that work when it loses the leadership. */
export class Backup {
  readonly #options: BackupOptions;
  readonly #replica: Replica;
  readonly #counts = { points: 0, failedAttempts: 0 };
  #active: ActiveBackup | null = null;

  constructor(options: BackupOptions, replica: Replica) {
    this.#options = options;
    this.#replica = replica;
  }

  get active(): ActiveBackup | null {
    return this.#active;
  }

  onLeadershipGained(): void {
    const { host, logger, config, nodeId, store } = this.#options;
    const replica = this.#replica;
    if (store !== null) this.#active = new Coordinator({ host, logger, config, store, replica, counts: this.#counts });
    else if (replica.state.backup !== null) this.#active = new MissingUrl({ clock: host.clock, logger, nodeId, replica });
  }

  onLeadershipLost(): void {
    this.#active?.close();
    this.#active = null;
  }

  samples(): Metric[] {
    const status = this.#active?.status();
    if (!status) return [];
    const { pointMs = 0, storedBytes = 0 } = this.#replica.state.backup ?? {};
    const label = (id: number): string => (id === -1 ? "" : String(id));
    return [
      gauge("ottla_backup_lag_seconds", "Age of the oldest change that is not backed up, 0 if there is none", status.lagMs / 1000),
      gauge("ottla_backup_interval_seconds", "remote.backup.interval.ms in seconds", this.#options.config.remoteBackupIntervalMs / 1000),
      {
        type: "gauge",
        name: "ottla_backup_last_point_timestamp_seconds",
        help: "Unix time, in seconds, of the newest restore point; an idle cluster makes no new ones",
        values: pointMs === 0 ? [] : [{ labels: {}, value: pointMs / 1000 }],
      },
      gauge("ottla_backup_stored_bytes", "Size of all objects in the object store", storedBytes),
      {
        type: "gauge",
        name: "ottla_backup_blocked",
        help: `1 for each partition or node that holds up the next restore point, at most ${MAX_LISTED_PROBLEMS}`,
        values: status.problems
          .filter(({ offsets }) => offsets === undefined)
          .slice(0, MAX_LISTED_PROBLEMS)
          .map(({ topic, partition, nodeId }) => ({ labels: { topic, partition: label(partition), node: label(nodeId) }, value: 1 })),
      },
      {
        type: "gauge",
        name: "ottla_backup_missing_offsets",
        help: `The number of offsets in each range that cannot be read from the object store, at most ${MAX_LISTED_PROBLEMS} ranges`,
        values: status.problems
          .flatMap(({ topic, partition, offsets }) => {
            if (offsets === undefined) return [];
            const { from, until } = offsets;
            return { labels: { topic, partition: label(partition), first: String(from), last: String(until - 1) }, value: until - from };
          })
          .slice(0, MAX_LISTED_PROBLEMS),
      },
      gauge(
        "ottla_backup_warnings",
        "Warnings in ottla backup status, such as a copy of the cluster that uses the store",
        status.warnings.length,
      ),
      counter("ottla_backup_points_total", "Restore points that this controller has made", this.#counts.points),
      counter(
        "ottla_backup_failed_attempts_total",
        "Attempts at a restore point that failed and were retried",
        this.#counts.failedAttempts,
      ),
    ];
  }
}
