import type { Settings } from "@ottla/node";
import type { SlowLink } from "../cluster/link-scenario.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { RecoveryTime } from "../measurements/liveness.ts";
import type { SideRun } from "../side-run.ts";
import { BulkCluster } from "./bulk-cluster.ts";
import { LinkWatch, type WorkSize } from "./link-watch.ts";
import type { Transfer } from "./transfer.ts";

const SAMPLE_EVERY_MS = 50;
const DROP_MS = 30_000;
/** Below this, heartbeats and metadata would be much of what a link carries. */
const MIN_BYTES_PER_SECOND = 25_000;
/**
 * In a transfer with resets, the connections are reset each time the link has carried this fraction of the useful bytes. Work that begins
 * again after each reset then exceeds twice the useful bytes, and work that continues does not.
 */
const RESET_EVERY_SHARE = 0.4;
const RESETS = 3;

/** The slow link of a transfer. */
export interface Path {
  set(link: SlowLink): void;
  /** All that it has carried in the direction of the work. */
  carriedBytes(): number;
}

/** What a transfer does behind its link. */
export interface Work extends WorkSize {
  /** Begins the work. It is done when this has resolved and `isDone` holds. */
  start(): Promise<unknown>;
  isDone?(): boolean;
  /** A number that rises when the work advances. */
  progress(): number;
  /** Resets the connections; absent for work that is not tested with resets. */
  reset?(): void;
}

/** The links from each of the `senders` to the `receiver`, and back. */
export function pathTo({ links }: Cluster, receiver: string, senders: readonly string[]): Path {
  return {
    set(link) {
      for (const sender of senders) links.limit(sender, receiver, link);
    },
    carriedBytes: () => senders.reduce((sum, sender) => sum + links.transmittedBytes(sender, receiver), 0),
  };
}

/** What one transfer runs on. */
export class Stage {
  readonly run: SideRun;
  readonly transfer: Transfer;
  /** The records that were acknowledged to producers, and that consumers have received. */
  readonly counts = { acknowledged: 0, read: 0 };
  readonly timings: RecoveryTime[] = [];

  constructor(run: SideRun, transfer: Transfer) {
    this.run = run;
    this.transfer = transfer;
  }

  startCluster(nodes: number, settings?: Settings): Promise<BulkCluster> {
    return BulkCluster.start(this.run, this.transfer, nodes, settings);
  }

  /** Slows the path down, and runs the work behind it, with the transfer's drop of the bandwidth and its resets.
   * @throws Violation of N1 or N2, or what the work throws */
  async watch(path: Path, work: Work): Promise<void> {
    const { run, transfer } = this;
    const { link, drop } = transfer;
    const watch = new LinkWatch(link, work);
    path.set(link);
    const carriedBefore = path.carriedBytes();
    const progressBefore = work.progress();
    let isResolved = false;
    const isDone = (): boolean => isResolved && (work.isDone?.() ?? true);
    work.start().then(
      () => (isResolved = true),
      (error: unknown) => run.fail(new Error("The work has failed", { cause: error })),
    );
    let { bytesPerSecond } = link;
    let droppedAtMs = Infinity;
    let resets = 0;
    let elapsedMs = 0;
    for (; !isDone(); elapsedMs += SAMPLE_EVERY_MS) {
      await run.pause(SAMPLE_EVERY_MS);
      const carriedBytes = path.carriedBytes() - carriedBefore;
      watch.check({ elapsedMs: SAMPLE_EVERY_MS, bytesPerSecond, carriedBytes, progress: work.progress() - progressBefore });
      const share = carriedBytes / work.usefulBytes;
      if (drop !== null && share >= drop.afterShare) droppedAtMs = Math.min(droppedAtMs, elapsedMs);
      const factor = drop !== null && elapsedMs >= droppedAtMs && elapsedMs < droppedAtMs + DROP_MS ? drop.factor : 1;
      const nextBytesPerSecond = Math.max(MIN_BYTES_PER_SECOND, Math.floor(link.bytesPerSecond / factor));
      if (nextBytesPerSecond !== bytesPerSecond) {
        bytesPerSecond = nextBytesPerSecond;
        run.trace.note(`the link carries ${bytesPerSecond} bytes a second`);
        path.set({ ...link, bytesPerSecond });
      }
      if (transfer.hasResets && work.reset !== undefined && resets < RESETS && share >= (resets + 1) * RESET_EVERY_SHARE) {
        resets += 1;
        run.trace.note(`the connections are reset after ${carriedBytes} bytes`);
        watch.onReset();
        work.reset();
      }
    }
    run.trace.note(`done in ${elapsedMs} ms, with ${path.carriedBytes() - carriedBefore} bytes for ${work.usefulBytes} useful bytes`);
    const extraMs = elapsedMs - (1000 * work.usefulBytes) / link.bytesPerSecond;
    if (drop === null) this.timings.push({ target: `N1 ${transfer.kind}: time beyond that of its bytes`, limitMs: Infinity, ms: extraMs });
  }
}
