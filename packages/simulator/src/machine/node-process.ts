import type { Broker } from "@ottla/broker";
import type { Controller } from "@ottla/controller";
import { diskForPrograms, type Host, type MemoryHost } from "@ottla/host";
import { Node, type Settings } from "@ottla/node";
import { imitatedConnection, type Imitation, MARKER_DELAY_MS } from "@ottla/testbed";
import type { Trace } from "../trace.ts";
import { MachineClock } from "./machine-clock.ts";
import { type DiskObserver, MachineDisk } from "./machine-disk.ts";
import { type ImitateKafka, MachineNetwork } from "./machine-network.ts";
import { machineObjectStores } from "./machine-object-stores.ts";

/** Called when a controller has replayed an entry of its log. */
export type OnCommitted = NonNullable<Controller["onCommitted"]>;

export interface NodeProcessContext {
  /** The skew of this machine's wall clock. */
  readonly wallOffsetMs: () => number;
  /** Called whenever the process does something. */
  readonly onActivity: () => void;
  /** The cluster that the Kafka listener imitates; null for none. */
  readonly imitation: Imitation | null;
}

/** One simulated process of a node, from its start until it stops or is killed. */
export class NodeProcess {
  readonly host: MemoryHost;
  readonly clock: MachineClock;
  readonly disk: MachineDisk;
  /** Resolves when the process has ended. */
  readonly ended: Promise<void>;
  controller: Controller | null = null;
  broker: Broker | null = null;
  /** Null until the node serves. */
  node: Node | null = null;
  readonly #onActivity: () => void;
  readonly #imitation: Imitation | null;
  #end: () => void = () => {};

  constructor(host: MemoryHost, observer: DiskObserver, { wallOffsetMs, onActivity, imitation }: NodeProcessContext) {
    this.#imitation = imitation;
    this.host = host;
    this.#onActivity = onActivity;
    this.clock = new MachineClock(host.clock, wallOffsetMs, onActivity);
    this.disk = new MachineDisk(diskForPrograms(host), { clock: this.clock, observer, hasCrashed: () => host.crashed });
    this.ended = new Promise((resolve) => (this.#end = resolve));
  }

  /** Starts the node.
   * @throws Error that says why the node does not serve */
  async start(settings: Settings, trace: Trace, onBroker: (broker: Broker) => void, onCommitted: OnCommitted): Promise<Node> {
    const { clock, disk } = this;
    const { random, stores, codecs, deriveKey, network, objectStores } = this.host;
    const imitation = this.#imitation;
    const imitate: ImitateKafka = (connection) => (imitation === null ? connection : imitatedConnection(connection, imitation, clock));
    const host: Host = {
      clock,
      random,
      disk,
      stores,
      objectStores: machineObjectStores(objectStores, clock),
      network: new MachineNetwork(network, trace, this.#onActivity, imitate),
      codecs,
      deriveKey,
    };
    this.node = await Node.start({
      // Sampling changes no state, but its messages would change the run of every recorded seed.
      config: { "group.lag.sample.interval.ms": 0, ...settings },
      host,
      logger: trace.logger(network.hostName),
      // The node passes its controller and its broker to these callbacks.
      inspector: {
        controller: (controller) => {
          this.controller = controller;
          controller.onCommitted = onCommitted;
        },
        broker: (broker) => {
          this.broker = broker;
          if (imitation !== null) broker.inspect().markers.delayMs = MARKER_DELAY_MS;
          onBroker(broker);
        },
      },
    });
    return this.node;
  }

  /** Resolves `ended`. */
  end(): void {
    this.#end();
  }
}
