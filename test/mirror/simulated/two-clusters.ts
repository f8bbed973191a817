import assert from "node:assert";
import { type Admin, Ottla } from "@ottla/client";
import { delay, memoryHost, type MemoryHost, MemoryNetwork, SeededRandom } from "@ottla/host";
import { finish, Mirror, type MirrorOptions, type Route, Side, topicFilter } from "@ottla/mirror";
import type { Settings } from "@ottla/node";
import { Cluster, type ProgramMachine, Trace } from "@ottla/simulator";
import type { ClusterOptions } from "../../../packages/simulator/src/cluster/cluster.ts";
import { unobserved } from "../../../packages/simulator/src/disk/replica-logs.ts";

const WAIT_MS = 120_000;
/** Machine 0 runs `start`, 1 a second one, and this one the other commands. */
const OPERATOR = 2;

export interface SiteOptions extends Pick<ClusterOptions, "imitate"> {
  readonly nodes?: number;
  readonly settings?: Settings;
}

export interface Seen {
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: number;
  readonly key: string | null;
  readonly value: string | null;
  readonly headers: readonly string[];
}

/** A cluster in a network of its own, with a client. */
export class Site {
  readonly cluster: Cluster;
  readonly ottla: Ottla;
  readonly admin: Admin;

  constructor(
    { driver, random, trace }: TwoClusters,
    { nodes = 1, settings = {}, imitate }: SiteOptions,
    onEnded: ClusterOptions["onEnded"],
  ) {
    const beside = { ...memoryHost({ beside: driver }), network: new MemoryNetwork(driver.clock, "driver") };
    const shape = { nodes, clients: 1, programMachines: OPERATOR + 1, flushPolicy: "commit", racks: false, hasRetention: true, imitate };
    const observers = { trace, observer: () => unobserved, onReplayed: () => {}, onEnded };
    this.cluster = new Cluster({ driver: beside, seed: random.below(2 ** 32), ...shape, ...observers });
    for (const machine of this.cluster.machines) machine.ownSettings = { ...settings };
    const [host] = this.cluster.clients;
    assert(host !== undefined);
    this.ottla = new Ottla({ host, ...this.cluster.grpcAccess, logger: false });
    this.admin = this.ottla.admin();
  }

  /** The committed records of a topic, by partition and offset. */
  async read(topic: string): Promise<Seen[]> {
    await using consumer = this.ottla.consumer({
      assign: [{ topic, offset: "beginning" }],
      offsetReset: "earliest",
      isolation: "read_committed",
      until: "end",
    });
    const seen: Seen[] = [];
    for await (const { partition, offset, timestamp, key, value, headers } of consumer)
      seen.push({
        partition,
        offset,
        timestamp,
        key: key && String(key),
        value: value && String(value),
        headers: headers.map((each) => `${each.key}=${String(each.value)}`),
      });
    return seen.sort((one, other) => one.partition - other.partition || one.offset - other.offset);
  }

  /** Lets a frozen process continue, and its links, which another fault may have stalled meanwhile. */
  thaw(machine: number): void {
    this.programMachine(machine).thaw();
    this.cluster.links.apply();
  }

  programMachine(index: number): ProgramMachine {
    const machine = this.cluster.programMachines[index];
    assert(machine !== undefined);
    return machine;
  }
}

/** Two simulated clusters that share only the time. A process of the mirror has a machine in each network. */
export class TwoClusters {
  readonly driver: MemoryHost;
  readonly random: SeededRandom;
  readonly trace: Trace;
  readonly source: Site;
  readonly target: Site;
  /** What all mirrors have reported. */
  readonly notices: string[] = [];
  #fail: (error: Error) => void = () => {};
  readonly #failed = new Promise<never>((_, reject) => (this.#fail = reject));

  constructor(seed: number, source: SiteOptions = {}, target: SiteOptions = {}) {
    this.driver = memoryHost({ seed, hostName: "driver" });
    this.random = new SeededRandom(seed);
    this.trace = new Trace(this.driver.clock, "hash");
    const onEnded = (nodeId: number, cause: Error): void => this.#fail(new Error(`Node ${nodeId} has ended by itself`, { cause }));
    this.source = new Site(this, source, onEnded);
    this.target = new Site(this, target, onEnded);
  }

  /** Starts both clusters, and lets time pass until the work is done. */
  async run(work: (clusters: TwoClusters) => Promise<void>, limitMs?: number): Promise<void> {
    try {
      await this.driver.clock.run(Promise.race([this.#failed, this.#start().then(() => work(this))]), limitMs);
    } finally {
      for (const { cluster } of [this.source, this.target])
        for (const machine of [...cluster.machines, ...cluster.programMachines]) machine.kill();
    }
  }

  async #start(): Promise<void> {
    await this.heal();
    for (const { admin } of [this.source, this.target])
      await admin.alterConfigs([{ resource: { broker: "default" }, set: { "log.cleaner.backoff.ms": "1000" } }]);
  }

  async heal(): Promise<void> {
    for (const { cluster } of [this.source, this.target]) {
      cluster.heal();
      for (const { nodeId } of cluster.machines) await cluster.start(nodeId);
      await this.until(() =>
        assert(
          cluster.machines.every(({ serving }) => serving),
          "A node does not serve",
        ),
      );
    }
  }

  /** Kills the process on that machine, and connects a new one. */
  route(patterns: readonly string[] = [], machine = OPERATOR): Route {
    this.kill(machine);
    const connect = (site: Site): Side => {
      const host = site.programMachine(machine).startProcess();
      site.cluster.links.apply();
      return new Side(new Ottla({ host, ...site.cluster.access, logger: false }), new AbortController().signal);
    };
    return { source: connect(this.source), target: connect(this.target), includes: topicFilter(patterns), includesGroup: () => true };
  }

  routeBack(patterns: readonly string[] = [], machine = OPERATOR): Route {
    const route = this.route(patterns, machine);
    return { ...route, source: route.target, target: route.source };
  }

  start(machine = 0, options: Partial<MirrorOptions> = {}): Mirror {
    const mirror = this.#mirror(this.route([], machine), options);
    mirror.run().catch(this.#fail);
    return mirror;
  }

  kill(machine = 0): void {
    for (const site of [this.source, this.target]) site.programMachine(machine).kill();
  }

  finish(patterns: readonly string[] = [], waitMs = WAIT_MS, quietMs: number | null = 1_000): ReturnType<typeof finish> {
    return finish(this.#mirror(this.route(patterns), {}), { quietMs, waitMs, onWaiting: () => {} }).finally(() => this.kill(OPERATOR));
  }

  pause(ms: number): Promise<void> {
    return delay(this.driver.clock, ms);
  }

  /** Repeats a check until it no longer throws. */
  async until(check: () => unknown): Promise<void> {
    const { clock } = this.driver;
    for (const startMs = clock.monotonicMs(); ; await this.pause(200 + (clock.monotonicMs() - startMs) / 5))
      try {
        await check();
        return;
      } catch (error) {
        if (clock.monotonicMs() > startMs + WAIT_MS) throw error;
      }
  }

  #mirror(route: Route, options: Partial<MirrorOptions>): Mirror {
    return new Mirror(route, {
      bytesPerSecond: Infinity,
      copiesAccess: true,
      copySchemas: null,
      onNotice: (text) => this.notices.push(text),
      ...options,
    });
  }
}
