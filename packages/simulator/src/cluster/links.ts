import type { MemoryHost, Random } from "@ottla/host";
import type { SlowLink } from "./link-scenario.ts";

/** A session is closed when its keepalives have been unanswered for about this long. */
const KEEPALIVE_TIMEOUT_MS = 3000;

/** What `Links` needs to know of a machine. */
export interface NetworkedMachine {
  readonly hostName: string;
  /** The host of the current process; each restart creates a new host. */
  readonly host: MemoryHost;
  /** Whether the process is suspended, as by SIGSTOP, and neither sends nor receives. */
  readonly frozen: boolean;
}

/** The simulated network between all machines. Each direction between two machines can be cut or delayed, and have a limited bandwidth. */
export class Links {
  readonly #machines: readonly NetworkedMachine[];
  readonly #random: Random;
  /** The directions that are cut, each as `from>to`. */
  readonly #cuts = new Set<string>();
  /** The directions that are cut permanently: `healAll` does not restore them. */
  readonly #permanentCuts = new Set<string>();
  /** The longest additional delay in each slow direction. */
  readonly #slowMs = new Map<string, number>();
  /** The directions with a limited bandwidth. Those are not faults, so `healAll` keeps them. */
  readonly #limited = new Map<string, SlowLink>();
  readonly #baseMs: number;

  /** @param baseMs the shortest time that a frame takes; the longest is twice that */
  constructor(machines: readonly NetworkedMachine[], random: Random, baseMs: number) {
    this.#machines = machines;
    this.#random = random;
    this.#baseMs = baseMs;
  }

  get cuts(): ReadonlySet<string> {
    return this.#cuts;
  }

  /** Whether a machine has yet to notice that a peer died without resetting their connection. */
  get hasHalfOpenSessions(): boolean {
    return this.#machines.some(({ host }) => host.network.hasHalfOpenSessions);
  }

  isCut(from: string, to: string): boolean {
    return this.#cuts.has(direction(from, to)) || this.#permanentCuts.has(direction(from, to));
  }

  /** Cuts one direction. */
  cut(from: string, to: string): void {
    this.#cuts.add(direction(from, to));
    this.apply();
    this.#closeSessionsLater(from, to);
  }

  /** Undoes `cut`. */
  restore(from: string, to: string): void {
    this.#cuts.delete(direction(from, to));
    this.apply();
  }

  /** Cuts one direction permanently. */
  cutPermanently(from: string, to: string): void {
    this.#permanentCuts.add(direction(from, to));
    this.cut(from, to);
  }

  /** Adds a random delay of up to `ms` to each frame in one direction; 0 removes the delay. */
  slow(from: string, to: string, ms: number): void {
    if (ms === 0) this.#slowMs.delete(direction(from, to));
    else this.#slowMs.set(direction(from, to), ms);
    this.apply();
  }

  /** Makes the link between two machines a slow one, in both directions. */
  limit(one: string, other: string, link: SlowLink): void {
    this.#limited.set(direction(one, other), link);
    this.#limited.set(direction(other, one), link);
    this.apply();
  }

  /** What the present process of a machine has transmitted to another machine while their link was limited. */
  transmittedBytes(from: string, to: string): number {
    return this.#machine(from).host.network.transmittedBytes(to);
  }

  healAll(): void {
    this.#cuts.clear();
    this.#slowMs.clear();
    this.apply();
  }

  /** Breaks all sessions between two machines. */
  reset(one: string, other: string): void {
    this.#machine(one).host.network.reset(other);
  }

  /** Applies the faults to the hosts. Must be called after a process was started, frozen or resumed. */
  apply(): void {
    for (const from of this.#machines)
      for (const to of this.#machines) {
        if (from === to) continue;
        const key = direction(from.hostName, to.hostName);
        const slowMs = this.#slowMs.get(key) ?? 0;
        const stalled = this.isCut(from.hostName, to.hostName) || from.frozen || to.frozen;
        const link = this.#limited.get(key);
        const oneWayMs = (link?.roundTripMs ?? 0) / 2;
        const delayMs = (): number =>
          oneWayMs + this.#baseMs * (1 + this.#random.below(1000) / 1000) + slowMs * (this.#random.below(1000) / 1000);
        const bandwidth = link && { bytesPerSecond: link.bytesPerSecond, queueBytes: (link.bytesPerSecond * link.queueMs) / 1000 };
        from.host.network.setFault({ delayMs, stalled, ...bandwidth }, to.hostName);
      }
  }

  /** Called after a process was frozen. Its sessions are closed after a while, because it answers no keepalives. */
  onProcessFrozen(hostName: string): void {
    this.apply();
    for (const { hostName: other } of this.#machines) if (other !== hostName) this.#closeSessionsLater(hostName, other);
  }

  /** Closes the sessions between two machines when their keepalives time out, unless they can reach each other again by then. */
  #closeSessionsLater(from: string, to: string): void {
    const { clock, network } = this.#machine(from).host;
    const afterMs = KEEPALIVE_TIMEOUT_MS - this.#random.below(1000);
    clock.after(afterMs, () => {
      const isSameProcess = this.#machine(from).host.network === network;
      const isUnreachable = this.isCut(from, to) || this.#machine(from).frozen || this.#machine(to).frozen;
      if (isSameProcess && isUnreachable) network.timeOut(to);
    });
  }

  #machine(name: string): NetworkedMachine {
    const machine = this.#machines.find(({ hostName }) => hostName === name);
    if (machine === undefined) throw new Error(`There is no machine ${name} in this cluster`);
    return machine;
  }
}

function direction(from: string, to: string): string {
  return `${from}>${to}`;
}
