import { type Host, type KeepUnsynced, memoryHost, type MemoryHost } from "@ottla/host";
import type { NetworkedMachine } from "../cluster/links.ts";
import type { Trace } from "../trace.ts";
import { MachineClock } from "./machine-clock.ts";
import { MachineNetwork } from "./machine-network.ts";

export interface ProgramMachineOptions {
  readonly hostName: string;
  readonly seed: number;
  /** A host of the same cluster: it shares virtual time and the network with this machine. */
  readonly beside: MemoryHost;
  readonly trace: Trace;
}

/**
 * A simulated machine for a streams program, which keeps state on its disk. One process runs on it at a time, and can be killed, frozen and
 * restarted.
 */
export class ProgramMachine implements NetworkedMachine {
  readonly hostName: string;
  frozen = false;
  readonly #trace: Trace;
  #host: MemoryHost;
  #clock: MachineClock;

  constructor({ hostName, seed, beside, trace }: ProgramMachineOptions) {
    this.hostName = hostName;
    this.#trace = trace;
    this.#host = memoryHost({ seed, beside, hostName });
    this.#clock = this.#newClock();
  }

  get host(): MemoryHost {
    return this.#host;
  }

  /** Returns the host of a new process. The former process must have been killed. */
  startProcess(): Host & { readonly network: MachineNetwork } {
    if (this.#host.crashed) this.#host = this.#host.restart();
    this.#clock = this.#newClock();
    const { random, disk, stores, network, codecs, deriveKey } = this.#host;
    return { clock: this.#clock, random, disk, stores, network: new MachineNetwork(network, this.#trace), codecs, deriveKey };
  }

  /** Kills the process. What it has written stays, synced or not. */
  kill(): void {
    this.frozen = false;
    this.#host.kill();
  }

  /** Simulates a power failure.
   * @param keep which unsynced changes of the disk survive */
  losePower(keep: KeepUnsynced): void {
    this.frozen = false;
    this.#host.crash({ keep });
  }

  freeze(): void {
    this.frozen = true;
    this.#clock.freeze();
  }

  thaw(): void {
    this.frozen = false;
    this.#clock.thaw();
  }

  #newClock(): MachineClock {
    const wallOffsetMs = (): number => 0;
    const onRun = (): void => {};
    return new MachineClock(this.#host.clock, wallOffsetMs, onRun);
  }
}
