import { Ottla } from "@ottla/client";
import { delay, type Host, messageOf, type Random } from "@ottla/host";
import type { ClusterAccess } from "../cluster/cluster.ts";
import { limitOnLinksMs } from "../cluster/link-scenario.ts";
import type { Trace } from "../trace.ts";

/** The options with which a consumer chooses the protocol of its group. */
export interface MemberOptions {
  readonly assignor?: "cooperative-sticky" | "range";
  readonly sessionTimeoutMs?: number;
}

export interface RestartingProgramOptions {
  readonly name: string;
  readonly host: Host;
  readonly access: ClusterAccess;
  /** That of the cluster. The short timeouts that the program chooses grow with it. */
  readonly roundTripMs: number;
  readonly member?: MemberOptions;
  /** On fast links; 10 s by default. */
  readonly requestTimeoutMs?: number;
  readonly random: Random;
  readonly trace: Trace;
  readonly topic: string;
  /** Disconnects the program's machine from all nodes, or connects it again. */
  cutOff(isCutOff: boolean): void;
}

/**
 * Base class of client programs that run until they are stopped. Each time `work` returns or fails, the program starts again with a new
 * client, so a group member leaves its group and rejoins it.
 */
export abstract class RestartingProgram<Options extends RestartingProgramOptions = RestartingProgramOptions> {
  /** How often each error message has occurred. */
  readonly errors = new Map<string, number>();
  protected readonly options: Options;
  readonly #task: string;
  readonly #stop = new AbortController();
  #running: Promise<void> | null = null;
  #faultsEnded = false;

  /** @param task what the program does, as a prefix of its errors */
  constructor(options: Options, task: string) {
    this.options = options;
    this.#task = task;
  }

  start(): void {
    this.#running = this.#run();
  }

  /** Ends the faults of this program: from now on it stays connected and no longer fails on purpose. */
  endFaults(): void {
    this.#faultsEnded = true;
    this.options.cutOff(false);
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#running;
  }

  protected get faultsEnded(): boolean {
    return this.#faultsEnded;
  }

  protected get stopping(): AbortSignal {
    return this.#stop.signal;
  }

  /** Extends a timeout for the links of the cluster. */
  protected onLinksMs(fastTimeoutMs: number): number {
    return limitOnLinksMs(fastTimeoutMs, this.options.roundTripMs);
  }

  /** Does the program's work until the program is stopped.
   * @param leavesAtMs a random time on the monotonic clock. A program that is a group member returns then, and so leaves its group */
  protected abstract work(ottla: Ottla, clientId: string, leavesAtMs: number): Promise<void>;

  protected async connect(clientId: string, use: (ottla: Ottla) => Promise<void>): Promise<void> {
    const { host, access, trace, requestTimeoutMs = 10_000 } = this.options;
    await using ottla = new Ottla({
      host,
      ...access,
      clientId,
      logger: trace.logger(clientId),
      requestTimeoutMs: this.onLinksMs(requestTimeoutMs),
    });
    await use(ottla);
  }

  /** Counts an error and waits a moment. */
  protected async countErrorAndPause(error: unknown): Promise<void> {
    const text = `${this.#task}: ${messageOf(error)}`;
    this.errors.set(text, (this.errors.get(text) ?? 0) + 1);
    await delay(this.options.host.clock, 200);
  }

  /** Disconnects the program's machine for a random time. */
  protected async loseConnection(maxMs: number): Promise<void> {
    const { host, random, cutOff } = this.options;
    cutOff(true);
    await delay(host.clock, random.below(maxMs));
    cutOff(false);
  }

  async #run(): Promise<void> {
    const { name, host, random } = this.options;
    for (let incarnation = 1; !this.stopping.aborted; incarnation += 1) {
      const clientId = `${name}.${incarnation}`;
      try {
        await this.connect(clientId, (ottla) => this.work(ottla, clientId, host.clock.monotonicMs() + 3_000 + random.below(20_000)));
      } catch (error) {
        await this.countErrorAndPause(error);
      }
    }
  }
}
