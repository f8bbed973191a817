import type { FactKey, Change } from "@ottla/metadata";
import { join } from "node:path";
import { type Clock, DiskError, type Host, type Logger, messageOf } from "@ottla/host";
import type { State } from "../state/state.ts";
import { CheckpointDirectory, type CommittedState } from "./directory.ts";
import { OtherFormatError } from "./header.ts";

// A checkpoint is a copy of the controller's state on disk, like a Raft snapshot. It consists of facts: key-value entries such as a topic
// or a broker.

/** The most keys that an update writes, in one batch. When more have changed, the whole checkpoint is rewritten in several batches. */
const MAX_UPDATE_KEYS = 25_000;
/** An update that takes longer than this is logged as a warning. A complete rewrite is not. */
const SLOW_MS = 500;

/** One of the two checkpoints, which are updated in turn. */
interface Checkpoint {
  readonly directory: CheckpointDirectory;
  /**
   * The index of the last log entry that the checkpoint includes. Null until this process has loaded or written the checkpoint. While it is
   * null, `changed` stays empty, because the next write rewrites the whole checkpoint.
   */
  appliedIndex: number | null;
  /** Keys that have changed since `appliedIndex`. */
  changed: Set<FactKey>;
}

export interface RestoredCheckpoint {
  readonly directory: string;
  readonly appliedIndex: number;
  readonly appliedTerm: number;
  /**
   * Whether the checkpoint came from the leader. This node's log may then end before `appliedIndex`, and has to restart after that index.
   */
  readonly installed: boolean;
  readonly state: State;
}

/** The committed state at one moment, as {@link Checkpoints.write} needs it. */
export interface CommittedSource {
  readonly appliedIndex: number;
  readonly appliedTerm: number;
  /** A hash of the state. */
  readonly digest: Uint8Array;
  readonly allFacts: () => CommittedState["facts"];
  readonly factsOf: (keys: Iterable<FactKey>) => CommittedState["facts"];
}

/**
 * Keeps two checkpoints of the committed state and updates them in turn, each with the keys that changed since its own last update. If one
 * is damaged, the other one and the log lead to the same state.
 */
export class Checkpoints {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #checkpoints: readonly [Checkpoint, Checkpoint];
  /** A checkpoint is due after this many changes. */
  readonly #everyChanges: number;
  #changesSinceWrite = 0;
  #writing: Promise<void> | null = null;
  /** The checkpoints that {@link renew} has yet to rewrite. */
  readonly #toRenew = new Set<Checkpoint>();
  /** Checkpoints that could not be used at the start, and why. */
  readonly damaged: { readonly directory: string; readonly reason: string }[] = [];

  constructor(host: Host, directory: string, everyChanges: number, logger: Logger) {
    this.#clock = host.clock;
    this.#logger = logger;
    this.#everyChanges = everyChanges;
    const checkpointIn = (name: string): Checkpoint => ({
      directory: new CheckpointDirectory(host, join(directory, name)),
      appliedIndex: null,
      changed: new Set(),
    });
    this.#checkpoints = [checkpointIn("checkpoint-a"), checkpointIn("checkpoint-b")];
  }

  get paths(): readonly string[] {
    return this.#checkpoints.map(({ directory }) => directory.path);
  }

  /** Loads the newest checkpoint that verifies. The other one is not verified, so its next write rewrites it completely.
   * @param badCheckpoint the directory of a checkpoint to skip, because it led to a wrong state
   * @throws Error for a checkpoint of another format, or one that another process has open */
  async restore(badCheckpoint: string | null): Promise<RestoredCheckpoint | null> {
    const present: { checkpoint: Checkpoint; appliedIndex: number }[] = [];
    for (const checkpoint of this.#checkpoints) {
      if (!(await checkpoint.directory.exists())) continue;
      if (checkpoint.directory.path === badCheckpoint)
        this.#reject(badCheckpoint, "the state restored from it does not match the controller's log");
      else
        await this.#readOrReject(checkpoint, async () =>
          present.push({ checkpoint, appliedIndex: (await checkpoint.directory.header()).appliedIndex }),
        );
    }
    present.sort((one, other) => other.appliedIndex - one.appliedIndex);
    for (const { checkpoint } of present) {
      const loaded = await this.#readOrReject(checkpoint, () => checkpoint.directory.load());
      if (!loaded) continue;
      checkpoint.appliedIndex = loaded.appliedIndex;
      const { appliedIndex, appliedTerm, installed, state } = loaded;
      return { directory: checkpoint.directory.path, appliedIndex, appliedTerm, installed, state };
    }
    return null;
  }

  /** Records the keys that committed entries changed, for the next update of each checkpoint. */
  trackChanges(changes: readonly Change[]): void {
    for (const { key } of changes) {
      for (const checkpoint of this.#checkpoints) if (checkpoint.appliedIndex !== null) checkpoint.changed.add(key);
    }
    this.#changesSinceWrite += changes.length;
  }

  /** Whether it is time to call {@link write}. */
  get isWriteDue(): boolean {
    return (this.#changesSinceWrite >= this.#everyChanges || this.isRenewing) && !this.#writing;
  }

  /** Schedules a rewrite of both checkpoints, which replaces any damaged file in them. */
  renew(): void {
    if (!this.isRenewing) for (const checkpoint of this.#checkpoints) this.#toRenew.add(checkpoint);
  }

  get isRenewing(): boolean {
    return this.#toRenew.size > 0;
  }

  /** Brings the older checkpoint up to date.
   * @returns the index that both checkpoints have reached; log entries up to it are no longer needed */
  async write(source: CommittedSource): Promise<number> {
    const [a, b] = this.#checkpoints;
    // A crash may leave nothing of the checkpoint that is rewritten, so a renewal too begins with the older one.
    const isAOlder = this.#toRenew.size === 1 ? this.#toRenew.has(a) : (a.appliedIndex ?? -1) <= (b.appliedIndex ?? -1);
    const older = isAOlder ? a : b;
    const isRenewal = this.#toRenew.delete(older);
    const { appliedIndex, appliedTerm, digest } = source;
    const writesOnlyChanges = !isRenewal && older.appliedIndex !== null && older.changed.size <= MAX_UPDATE_KEYS;
    const committed = {
      appliedIndex,
      appliedTerm,
      digest,
      installed: false,
      facts: writesOnlyChanges ? source.factsOf(older.changed) : source.allFacts(),
    };
    older.changed = new Set();
    older.appliedIndex = appliedIndex;
    this.#changesSinceWrite = 0;
    const startedMs = this.#clock.monotonicMs();
    this.#writing = writesOnlyChanges ? older.directory.update(committed) : older.directory.rewrite(committed);
    try {
      await this.#writing;
    } finally {
      this.#writing = null;
    }
    const tookMs = Math.round(this.#clock.monotonicMs() - startedMs);
    if (writesOnlyChanges && tookMs > SLOW_MS)
      this.#logger.warn(
        { directory: older.directory.path, tookMs },
        `Writing a checkpoint of the controller took ${tookMs} ms: its disk is failing or overloaded`,
      );
    this.#logger.debug(
      { directory: older.directory.path, appliedIndex, keys: committed.facts.length, whole: !writesOnlyChanges },
      "Wrote a checkpoint of the controller",
    );
    return Math.min(a.appliedIndex ?? 0, b.appliedIndex ?? 0);
  }

  /**
   * Replaces the older checkpoint by a complete and verified state from the leader, and closes both. No other write may be in progress.
   * This runs without {@link restore}, so the ages are read from the headers on disk. A missing or unreadable checkpoint counts as the
   * older one.
   */
  async install(received: CheckpointDirectory): Promise<void> {
    const [a, b] = await Promise.all(
      this.#checkpoints.map(async ({ directory }) => {
        const header = await directory.header().catch(() => null);
        return { directory, appliedIndex: header?.appliedIndex ?? -1 };
      }),
    );
    if (a === undefined || b === undefined) throw new Error("expected two checkpoints");
    const older = a.appliedIndex <= b.appliedIndex ? a : b;
    await older.directory.replaceBy(received);
    await this.close();
  }

  async close(): Promise<void> {
    await this.#writing?.catch(() => {});
    for (const { directory } of this.#checkpoints) await directory.close();
  }

  /** Returns the result of `read`, or null if the checkpoint is damaged. */
  async #readOrReject<T>({ directory: { path } }: Checkpoint, read: () => Promise<T>): Promise<T | null> {
    try {
      return await read();
    } catch (error) {
      if (error instanceof OtherFormatError) throw new Error(`Cannot use the checkpoint ${path}: ${error.message}`, { cause: error });
      if (error instanceof DiskError && error.code === "LEVEL_LOCKED")
        throw new Error(`Cannot use the checkpoint ${path}: another process has it open; stop the other node on this data directory`, {
          cause: error,
        });
      this.#reject(path, messageOf(error));
      return null;
    }
  }

  #reject(directory: string, reason: string): void {
    this.damaged.push({ directory, reason });
    this.#logger.warn(
      { directory, reason },
      `Cannot use the controller checkpoint ${directory}: ${reason}. The controller starts from the other checkpoint or its log, and replaces this one`,
    );
  }
}
