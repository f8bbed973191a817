import type { Broker } from "@ottla/broker";
import type { Controller } from "@ottla/controller";
import { type KeepUnsynced, memoryHost, type MemoryHost } from "@ottla/host";
import type { Node, Settings } from "@ottla/node";
import type { Imitation } from "@ottla/testbed";
import { type LogObserver, ReplicaLogs } from "../disk/replica-logs.ts";
import type { Trace } from "../trace.ts";
import { NodeProcess, type OnCommitted } from "./node-process.ts";

/** The data directory of every simulated node. */
export const DATA_DIRECTORY = "/ottla";

export interface MachineOptions {
  readonly nodeId: number;
  readonly seed: number;
  /** A host of the same cluster: it shares virtual time and the network with this machine. */
  readonly beside: MemoryHost;
  /** Whether the disk behaves like NTFS, where a sync of the file, and not of its directory, makes a new file name durable. */
  readonly windows: boolean;
  readonly trace: Trace;
  readonly settings: Settings;
  /** The cluster that the Kafka listener imitates; null for none. */
  readonly imitation: Imitation | null;
  /** Is told of changes in the partition logs on this machine's disk. */
  readonly observer: LogObserver;
  /** Called when the node's controller has replayed a committed entry of its log. */
  readonly onReplayed: OnCommitted;
  /** Called with the broker that a process of the node has created. */
  readonly onBroker: (broker: Broker) => void;
  /** Called when the node has exited with an error, or has failed to start. */
  onEnded(error: Error): void;
}

/** One simulated machine of the cluster. Its node can be started, stopped and killed many times. */
export class Machine {
  readonly nodeId: number;
  readonly hostName: string;
  /** The simulator's own view of the partition logs, as observed at the disk and not as the node reports them. */
  readonly logs: ReplicaLogs;
  /** Whether bits of its files have flipped. The node may not have noticed all of that yet. */
  damaged = false;
  /**
   * Whether the logs of deleted topics may stay forever, because nobody tells the node to remove them. An old copy of its disk brings back
   * logs whose removal it has confirmed already. And after damage to its directory id, a deletion names another directory.
   */
  keepsDeletedLogs = false;
  /** Whether the machine is permanently lost. It is never started, resumed or connected again. */
  gone = false;
  /** How far the machine's wall clock is off. */
  wallOffsetMs = 0;
  /** The latency of the disk without a fault. */
  normalLatencyMs: (operation: string) => number = () => 0;
  /** The latency of the disk during a fault; null without a fault. */
  slowLatencyMs: ((operation: string) => number) | null = null;
  /** Is asked at the beginning of each disk operation whether a fault will interrupt it. The operation then takes some time. */
  interrupts: ((operation: string, path: string) => boolean) | null = null;
  /** Settings that take precedence over those of the cluster, from the next start on. */
  ownSettings: Settings = {};
  /** Whether the process is suspended, as by SIGSTOP. */
  frozen = false;
  /** Whether a fault has ever filled the disk. */
  hasBeenFull = false;
  /** How many processes of the node have started on this machine. */
  startCount = 0;
  /** Whether the process has done anything since the invariants were last checked. */
  wasActive = true;
  readonly #options: MachineOptions;
  #host: MemoryHost;
  #process: NodeProcess | null = null;
  /** Whether the last process ended with a power failure, so that only synced data is left. */
  #powerLost = true;
  #failedStarts = 0;

  constructor(options: MachineOptions) {
    this.nodeId = options.nodeId;
    this.hostName = `node${options.nodeId}`;
    this.#options = options;
    this.#host = memoryHost({
      seed: options.seed,
      beside: options.beside,
      hostName: this.hostName,
      durableNames: options.windows ? "files" : "directories",
    });
    this.logs = new ReplicaLogs(options.observer);
  }

  /** The host of the present process, or of the last one if none runs. */
  get host(): MemoryHost {
    return this.#host;
  }

  /** Whether the node's process runs. It may still be starting, or be frozen. */
  get running(): boolean {
    return this.#process !== null;
  }

  /** Whether the last process ended with a power failure. {@link logs} describes the disk again once the next one has started. */
  get hasLostPower(): boolean {
    return this.#powerLost;
  }

  /** How many starts have failed since the node last served. */
  get failedStarts(): number {
    return this.#failedStarts;
  }

  /** Whether the node has started and is not frozen. */
  get serving(): boolean {
    return this.#process !== null && this.#process.node !== null && !this.frozen;
  }

  get node(): Node | null {
    return this.#process?.node ?? null;
  }

  get controller(): Controller | null {
    return this.#process?.controller ?? null;
  }

  get broker(): Broker | null {
    return this.#process?.broker ?? null;
  }

  /** Returns the host for a new process, which need not be the node. */
  boot(): MemoryHost {
    if (this.#host.crashed) this.#host = this.#host.restart();
    return this.#host;
  }

  /** Starts the node on its disk.
   * @param prepare changes the disk before the start */
  async start(prepare: (host: MemoryHost) => Promise<void> = async () => {}): Promise<void> {
    if (this.#process !== null || this.gone) return;
    const host = this.boot();
    const nodeProcess = this.#createProcess(host);
    // After a power failure, rebuild `logs` from what the disk has kept. Do that before `prepare`, which may flip bits: `logs` must still
    // list the batches that get damaged. After a kill or an exit all written data is still there, so `onProcessKilled` only forgets the
    // running and the failed syncs.
    if (this.#powerLost) await this.logs.loadFromDisk(host.disk, `${DATA_DIRECTORY}/log`);
    else this.logs.onProcessKilled();
    await prepare(host);
    // Without a data directory, the disk is new or `prepare` has emptied it.
    if (!(await host.disk.exists(DATA_DIRECTORY))) {
      this.logs.clear();
      this.damaged = false;
      this.keepsDeletedLogs = false;
    }
    await this.logs.beforeStart(host.disk, `${DATA_DIRECTORY}/log`).catch((error: unknown) => {
      if (!host.crashed) throw error;
    });
    // The process may have been killed during the awaits above.
    if (this.#process !== nodeProcess) return;
    this.startCount += 1;
    this.#options.trace.note(`node ${this.nodeId} starts (start number ${this.startCount})`);
    host.disk.latencyMs = (operation, path) =>
      this.interrupts?.(operation, path) === true ? 1 : (this.slowLatencyMs ?? this.normalLatencyMs)(operation);
    void this.#run(nodeProcess);
  }

  /** Kills the process. What it has written stays, synced or not. */
  kill(): void {
    const nodeProcess = this.#end("is killed");
    if (nodeProcess === null) return;
    nodeProcess.host.kill();
    this.#powerLost = false;
  }

  /** Cuts the power.
   * @param keep what the disk keeps of the data that was not synced */
  losePower(keep: KeepUnsynced): void {
    const nodeProcess = this.#end(`loses power, its disk keeps ${keep}`);
    if (nodeProcess === null) return;
    nodeProcess.host.crash({ keep });
    this.#powerLost = true;
  }

  /** Shuts the node down gracefully. A node that is still starting is killed. */
  async stop(): Promise<void> {
    const nodeProcess = this.#process;
    if (nodeProcess === null) return;
    this.#options.trace.note(`node ${this.nodeId} is asked to stop`);
    if (nodeProcess.node === null) return this.kill();
    // The process may end in another way before the shutdown is complete, for instance when it is killed.
    await Promise.race([nodeProcess.node.close(), nodeProcess.ended]);
    // `freezePermanently` resolves `ended` too, but a frozen process does not exit.
    if (!this.frozen) this.#onExit(nodeProcess);
  }

  freeze(): void {
    if (this.#process === null || this.frozen) return;
    this.frozen = true;
    this.#process.clock.freeze();
  }

  /** Freezes the machine permanently. A pending {@link stop} returns, because the shutdown would never complete. */
  freezePermanently(): void {
    this.freeze();
    this.#process?.end();
  }

  thaw(): void {
    if (!this.frozen) return;
    if (this.gone) return this.freezePermanently();
    this.frozen = false;
    this.#process?.clock.thaw();
  }

  /** Fills the disk, as if other programs had used up its free space, or frees that space again. */
  set full(full: boolean) {
    this.hasBeenFull ||= full;
    if (full) this.#host.disk.fill();
    else this.#host.disk.unfill();
  }

  #createProcess(host: MemoryHost): NodeProcess {
    const nodeProcess = new NodeProcess(host, this.logs, {
      wallOffsetMs: () => this.wallOffsetMs,
      onActivity: () => this.#markActive(),
      imitation: this.#options.imitation,
    });
    this.#process = nodeProcess;
    this.#markActive();
    this.frozen = false;
    this.#options.trace.note(`node ${this.nodeId} is booting`);
    return nodeProcess;
  }

  async #run(nodeProcess: NodeProcess): Promise<void> {
    const { settings, trace, onEnded, onReplayed, onBroker } = this.#options;
    try {
      const node = await nodeProcess.start({ ...settings, ...this.ownSettings }, trace, onBroker, (index, term, records) => {
        if (this.#process === nodeProcess) onReplayed(index, term, records);
      });
      this.#failedStarts = 0;
      if (this.#process !== nodeProcess) return;
      trace.note(`node ${this.nodeId} serves`);
      const error = await node.closed;
      if (this.#process !== nodeProcess) return;
      this.#onExit(nodeProcess);
      if (error !== null) onEnded(error);
    } catch (error) {
      if (this.#process !== nodeProcess) return;
      this.#onExit(nodeProcess);
      this.#failedStarts += 1;
      onEnded(error instanceof Error ? error : new Error(String(error)));
    }
  }

  #markActive(): void {
    this.wasActive = true;
  }

  /** Called when the process has exited without being killed. Its connections and files are closed. */
  #onExit(nodeProcess: NodeProcess): void {
    if (this.#process !== nodeProcess) return;
    this.#end("has exited");
    nodeProcess.host.kill();
    this.#powerLost = false;
  }

  #end(how: string): NodeProcess | null {
    const nodeProcess = this.#process;
    if (nodeProcess === null) return null;
    this.#options.trace.note(`node ${this.nodeId} ${how}`);
    this.#process = null;
    this.#markActive();
    this.frozen = false;
    nodeProcess.end();
    return nodeProcess;
  }
}
