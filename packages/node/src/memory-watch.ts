import type { Clock, Logger, ProcessMemory, Timer } from "@ottla/host";
import type { BoundUsage } from "@ottla/metadata";
import { describeMemoryPlan, LEAST_MEMORY_BYTES, memoryBudget, type NodeConfig } from "@ottla/settings";

/** From this share of the limit on, the node collects garbage itself, and then warns. */
const HIGH_SHARE = 0.8;
/** V8 does not know the limit, and lets garbage grow by more than this much between two collections of its own. */
const GARBAGE_BYTES = 128 << 20;
/** The time between two checks: the short one while the node is within GARBAGE_BYTES of high usage, and the long one otherwise. */
const CLOSE_CHECK_MS = 100;
const CHECK_MS = 2_000;
/** After a collection the node works for this many times as long before it starts another. */
const WORK_PER_COLLECTION = 10;
/** The node warns once its memory has been high for this long, and then at this interval. */
const WARN_AFTER_MS = 10_000;
const WARN_EVERY_MS = 600_000;

export interface MemoryWatchOptions {
  readonly clock: Clock;
  readonly memory: ProcessMemory;
  readonly config: NodeConfig;
  readonly logger: Logger;
}

/** Logs the memory plan, keeps garbage from getting the process killed, and warns when it nears its limit anyway. */
export class MemoryWatch {
  readonly #options: MemoryWatchOptions;
  readonly #garbageLimit: Disposable;
  #timer: Timer;
  #collectAtMs = 0;
  /** The monotonic time of the next warning; null while the memory is not high. */
  #warnAtMs: number | null = null;
  #warnedMs = Number.NEGATIVE_INFINITY;
  #lastingBytes = 0;

  constructor(options: MemoryWatchOptions) {
    this.#options = options;
    const { clock, memory, config, logger } = options;
    this.#garbageLimit = memory.limitGarbage(memoryBudget(config, "garbage"));
    const limit = mebibytes(config.nodeMemoryBytes);
    logger.info({ budgets: describeMemoryPlan(config) }, `Node ${config.nodeId} sizes its buffers and caches for ${limit} of memory`);
    if (config.nodeMemoryBytes < LEAST_MEMORY_BYTES)
      logger.warn(
        { limitBytes: config.nodeMemoryBytes },
        `This node may use only ${limit} of memory, and is likely to be killed under load; give it at least ${mebibytes(LEAST_MEMORY_BYTES)}`,
      );
    this.#timer = clock.after(CLOSE_CHECK_MS, () => this.#check());
  }

  /** Leaves out short peaks of garbage, which would make the status of a healthy node flicker. */
  get usage(): BoundUsage {
    return { name: "memory_bytes", used: this.#lastingBytes, limit: this.#options.config.nodeMemoryBytes };
  }

  close(): void {
    this.#timer.cancel();
    this.#garbageLimit[Symbol.dispose]();
  }

  #check(): void {
    const { clock, memory, config } = this.#options;
    const highBytes = HIGH_SHARE * config.nodeMemoryBytes;
    const usedBytes = memory.usedBytes();
    if (usedBytes < highBytes) this.#warnAtMs = null;
    else this.#onHigh(usedBytes);
    if (this.#warnAtMs === null || clock.monotonicMs() >= this.#warnAtMs) this.#lastingBytes = usedBytes;
    this.#timer = clock.after(usedBytes + GARBAGE_BYTES > highBytes ? CLOSE_CHECK_MS : CHECK_MS, () => this.#check());
  }

  #onHigh(usedBytes: number): void {
    const { clock, memory, config, logger } = this.#options;
    const nowMs = clock.monotonicMs();
    if (nowMs >= this.#collectAtMs) {
      memory.collectGarbage();
      this.#collectAtMs = nowMs + (1 + WORK_PER_COLLECTION) * (clock.monotonicMs() - nowMs);
    }
    this.#warnAtMs ??= nowMs + WARN_AFTER_MS;
    if (nowMs < Math.max(this.#warnAtMs, this.#warnedMs + WARN_EVERY_MS)) return;
    this.#warnedMs = nowMs;
    logger.warn(
      { usedBytes, limitBytes: config.nodeMemoryBytes },
      `This process uses ${mebibytes(usedBytes)} of the ${mebibytes(config.nodeMemoryBytes)} of memory that it may use, and is killed if it needs more; give it more memory, or move partitions to another broker`,
    );
  }
}

function mebibytes(bytes: number): string {
  return `${Math.round(bytes / 2 ** 20).toLocaleString("en-US")} MiB`;
}
