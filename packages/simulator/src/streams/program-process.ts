import { ProtocolError } from "@ottla/client";
import { type Clock, delay, messageOf, type Random } from "@ottla/host";
import { type App, type ProgramPart, run } from "@ottla/streams";
import type { Cluster } from "../cluster/cluster.ts";
import { limitOnLinksMs } from "../cluster/link-scenario.ts";
import { SESSION_TIMEOUT_MS } from "../cluster/settings.ts";
import { drawKeepUnsynced } from "../faults/fault.ts";
import type { ProgramMachine } from "../machine/program-machine.ts";
import type { Trace } from "../trace.ts";

/** The id of the program, and so of its group. */
export const STREAMS_GROUP = "sums";
const STATE_DIRECTORY = "/state";
const RESTART_MS = 200;
/**
 * The possible maximum network delays between the process and the cluster; one is chosen at each start. Delays make transactions longer, so
 * that faults interrupt more of them.
 */
const delaysMs = [0, 30, 100, 300];

export interface ProgramProcessOptions {
  readonly cluster: Cluster;
  readonly machine: ProgramMachine;
  /** A clock that keeps running while the machine is frozen. */
  readonly clock: Clock;
  readonly random: Random;
  readonly trace: Trace;
  readonly program: readonly ProgramPart[];
  readonly commitMs: number;
  /** Called when the program has exited with an error that it should not have. */
  onEnded(error: unknown): void;
}

/**
 * One process of a streams program, with its state on the machine's disk. It is killed, loses power or its disk, is closed, frozen or cut
 * off, and is always started again.
 */
export class ProgramProcess {
  /** How often the program has exited with each error message. */
  readonly errors = new Map<string, number>();
  readonly #options: ProgramProcessOptions;
  readonly #faultsEnded = new AbortController();
  readonly #stop = new AbortController();
  readonly #running: Promise<void>;
  #app: App | null = null;
  /** How many times the process has ended. */
  #endCount = 0;
  /** Whether the state directory is deleted before the next start. */
  #losesDisk = false;

  constructor(options: ProgramProcessOptions) {
    this.#options = options;
    this.#running = this.#run();
  }

  /** Describes the partitions that the process works on, for the report of a failed run. */
  get state(): string {
    const { hostName } = this.#options.machine;
    if (this.#app === null) return `${hostName} has not started`;
    const { state, partitions } = this.#app.status;
    const lags = partitions.map(({ topic, partition, lag }) => `${topic}-${partition}${lag === 0 ? "" : ` (${lag} behind)`}`);
    return `${hostName} is ${state} with ${lags.join(", ") || "nothing"}`;
  }

  /** Ends the faults of this process: from now on it runs without interruption. */
  endFaults(): void {
    this.#options.cluster.delay(this.#options.machine.hostName, 0);
    this.#faultsEnded.abort(new Error("all faults have ended"));
  }

  /** Closes the program. */
  async stop(): Promise<void> {
    this.endFaults();
    this.#stop.abort(new Error("the run has ended"));
    await this.#running;
  }

  /**
   * Starts the program and injects faults at random intervals. Whenever the process has ended, starts it again after a pause, until `stop`
   * is called.
   */
  async #run(): Promise<void> {
    const { random, machine } = this.#options;
    while (!this.#stop.signal.aborted) {
      let isUp = true;
      const ended = this.#runProgram().then(() => (isUp = false));
      while (isUp && !this.#stop.signal.aborted) {
        const nextFault = this.#wait(this.#haveFaultsEnded ? Number.MAX_SAFE_INTEGER : 1_000 + random.below(15_000));
        await Promise.race([ended, nextFault]);
        // The program may also exit during the fault, so a fault that it survives must not set `isUp` again.
        if (isUp && !this.#haveFaultsEnded && !(await this.#injectFault())) isUp = false;
      }
      if (isUp) await this.#app?.close();
      this.#endCount += 1;
      this.#app = null;
      machine.kill();
      await this.#wait(this.#haveFaultsEnded ? RESTART_MS : this.#drawFaultMs());
    }
  }

  /** Starts the program on its machine. Resolves when the program exits: after `close`, or with an error. */
  async #runProgram(): Promise<void> {
    const { machine, cluster, trace, random, program, commitMs, onEnded } = this.#options;
    // `#endCount` rises when this process is killed. Its results and errors after that are ignored.
    const endCount = this.#endCount;
    // Starts a new process on the machine; `host` is its simulated clock, disk and network.
    const host = machine.startProcess();
    const delayMs = this.#haveFaultsEnded ? 0 : (delaysMs[random.below(delaysMs.length)] ?? 0);
    cluster.delay(machine.hostName, delayMs);
    this.#note(`starts (start number ${endCount + 1}) with a network delay of ${delayMs} ms`);
    try {
      if (this.#losesDisk) await host.disk.removeDirectory(STATE_DIRECTORY);
      this.#losesDisk = false;
      const { access } = cluster;
      const session = access.protocol === "kafka" ? { sessionTimeoutMs: limitOnLinksMs(SESSION_TIMEOUT_MS, cluster.roundTripMs) } : {};
      const logger = trace.logger(machine.hostName);
      const app = await run(program, {
        host,
        ...access,
        ...session,
        logger,
        id: STREAMS_GROUP,
        stateDirectory: STATE_DIRECTORY,
        commitInterval: commitMs,
      });
      if (endCount !== this.#endCount) return;
      this.#app = app;
      await app.finished;
    } catch (error) {
      if (endCount !== this.#endCount) return;
      this.#note(`has ended: ${messageOf(error)}`);
      this.errors.set(messageOf(error), (this.errors.get(messageOf(error)) ?? 0) + 1);
      // Only one error is expected: a ProtocolError during the start (`#app` is still null), because the program may reach no broker.
      if (this.#app !== null || !(error instanceof ProtocolError)) onEnded(error);
    }
  }

  /** Injects a random fault.
   * @returns whether the process still runs after it */
  async #injectFault(): Promise<boolean> {
    const { machine, cluster, random } = this.#options;
    const { hostName } = machine;
    // Where a case returns false, the caller kills the process.
    switch (random.below(10)) {
      case 0:
        this.#note("loses power");
        // Chance decides how much of its unsynced data the disk keeps.
        machine.losePower(drawKeepUnsynced(random));
        return false;
      case 1:
        this.#note("loses its disk");
        this.#losesDisk = true;
        return false;
      case 2:
        this.#note("is closed");
        await Promise.race([this.#app?.close(), this.#wait(10_000)]);
        return false;
      case 3:
      case 4:
        this.#note("is paused");
        machine.freeze();
        cluster.links.onProcessFrozen(hostName);
        await this.#wait(this.#drawFaultMs());
        machine.thaw();
        // Tells the simulated network that the process runs again.
        cluster.links.apply();
        return true;
      case 5:
      case 6:
        this.#note("is cut off");
        cluster.cutOff(hostName, true);
        await this.#wait(this.#drawFaultMs());
        cluster.cutOff(hostName, false);
        return true;
      default:
        this.#note("is killed");
        return false;
    }
  }

  get #haveFaultsEnded(): boolean {
    return this.#faultsEnded.signal.aborted;
  }

  /** Draws the duration of a fault. Most are short, and some are longer than most timeouts. */
  #drawFaultMs(): number {
    const { random } = this.#options;
    return random.below(4) === 0 ? 3_000 + random.below(12_000) : 50 + random.below(3_000);
  }

  /** Resolves after `ms`. `endFaults` cuts the wait short; a wait that begins after `endFaults` is cut short by `stop`. */
  async #wait(ms: number): Promise<void> {
    const { clock } = this.#options;
    await delay(clock, ms, (this.#haveFaultsEnded ? this.#stop : this.#faultsEnded).signal).catch(() => {});
  }

  #note(text: string): void {
    this.#options.trace.note(`${this.#options.machine.hostName} ${text}`);
  }
}
