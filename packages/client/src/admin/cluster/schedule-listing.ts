/** A schedule as `ottla schedule list` shows it. Times are in milliseconds since the Unix epoch, and null if there is none. */
export interface ScheduleListing {
  readonly name: string;
  /** Deleting this topic removes a schedule that no process runs. */
  readonly topic: string;
  /** `overdue`: the next tick was due over a minute ago, because it fails or no process runs the schedule. */
  readonly state: "on-time" | "overdue" | "ended" | "not-started" | "unknown";
  readonly lastTickMs: number | null;
  readonly nextTickMs: number | null;
  /** When a process last stored the schedule's state, which it also does before it retries a tick. */
  readonly lastActiveMs: number | null;
  /** How long ago the next tick was due; 0 if it is not due. */
  readonly overdueMs: number;
  /** Why the state is `unknown`. */
  readonly error?: string;
}
