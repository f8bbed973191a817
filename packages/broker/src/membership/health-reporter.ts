import { type Clock, gauge, type Logger, type Metric, withFile } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import type { TimedDisk } from "./timed-disk.ts";

/** The name has a dot, so that the file is not taken for a partition's directory. */
const PROBE_FILE = "sync.probe";
const PROBE_BYTES = new Uint8Array(512);

export interface HealthReporterOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly disk: TimedDisk;
  /** The directory of the logs. */
  readonly path: string;
  readonly peers: {
    /** The brokers to which the last attempt to connect has failed. */
    unreachedBrokers(): number[];
    /** Whether to keep a connection to every live broker, and not only to the leaders that this broker follows. */
    connectToAll(isWanted: boolean): void;
  };
}

/** Collects what this broker sees of its disk and its peers. The active controller judges it (ADR 0034). */
export class HealthReporter {
  readonly #options: HealthReporterOptions;
  #wantsProbes = false;
  #probe: Promise<void> | null = null;
  #turnMs = 0;
  #isDemoted = false;
  #closed = false;

  constructor(options: HealthReporterOptions) {
    this.#options = options;
  }

  /** Call this with `SessionReply.wantsProbes` of each message from the active controller. */
  setWantsProbes(wantsProbes: boolean): void {
    if (wantsProbes === this.#wantsProbes || this.#closed) return;
    this.#wantsProbes = wantsProbes;
    this.#options.peers.connectToAll(wantsProbes);
  }

  /** Call this once in each heartbeat interval. It also starts the measurements for the next report. */
  takeReport(): pb.HealthReport {
    const { clock, disk, peers } = this.#options;
    const report = { ...disk.takeSample(), turnMs: this.#turnMs, unreached: peers.unreachedBrokers() };
    if (!this.#wantsProbes) return report;
    const beganMs = clock.monotonicMs();
    clock.soon(() => (this.#turnMs = Math.round(clock.monotonicMs() - beganMs)));
    this.#probe ??= this.#syncProbeFile().finally(() => (this.#probe = null));
    return report;
  }

  /** Call this when the metadata have changed. An operator looks for the reason in the log of the sick node. */
  logDemotion(demotion: pb.Demotion | undefined): void {
    const { logger } = this.#options;
    if (demotion && !this.#isDemoted) logger.warn({}, `The controllers have demoted this broker until it is well: ${demotion.evidence}`);
    if (!demotion && this.#isDemoted) logger.info({}, "This broker is no longer demoted");
    this.#isDemoted = demotion !== undefined;
  }

  samples(): Metric[] {
    const help = "Mean time of the latest syncs of the logs' disk, or how long the broker has been waiting for that disk if that is longer";
    return [gauge("ottla_broker_disk_sync_seconds", help, this.#options.disk.syncMs / 1000)];
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#wantsProbes = false;
    await this.#probe;
  }

  async #syncProbeFile(): Promise<void> {
    const { disk, path, logger } = this.#options;
    try {
      await withFile(disk, `${path}/${PROBE_FILE}`, "create", async (file) => {
        await file.write([PROBE_BYTES], 0);
        await file.sync();
      });
    } catch (error) {
      // The logs notice a full or failing disk by themselves.
      logger.debug({ err: error, path }, "Cannot measure how long a sync takes");
    }
  }
}
