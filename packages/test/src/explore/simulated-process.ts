import { Ottla, type OttlaOptions } from "@ottla/client";
import { type Host, messageOf, silentLogger } from "@ottla/host";
import type { Cluster, ProgramMachine } from "@ottla/simulator";
import { Gate, heldDialledConnection, heldSession, ProcessClock, MessageFlow } from "@ottla/testbed";
import { currentProcess } from "./running-process.ts";
import type { SimulatedRegistry } from "./simulated-registry.ts";

/**
 * The code of a simulated process, which gets a client of the cluster. The process ends when the code returns, and is restarted when it
 * throws or rejects.
 * @param connection pass these options to `run` of `@ottla/streams`, or to another client, so that it uses the simulated machine
 */
export type Program = (
  ottla: Ottla,
  connection: Pick<OttlaOptions, "bootstrap" | "protocol" | "host" | "logger" | "schemaRegistry">,
) => unknown;

export interface SimulatedProcessOptions {
  readonly name: string;
  readonly program: Program;
  /** Whether random faults hit this process. */
  readonly dies: boolean;
  readonly cluster: Cluster;
  readonly registry: SimulatedRegistry;
  readonly machine: ProgramMachine;
  /** Adds an event to the report of the run. */
  note(text: string): void;
  /** Called when the program has failed. The owner is expected to restart the process. */
  onFailed(): void;
}

/** A program of the user on a simulated machine. It can be killed at any moment, and then starts again from the beginning. */
export class SimulatedProcess {
  readonly name: string;
  readonly machine: ProgramMachine;
  readonly #options: SimulatedProcessOptions;
  /**
   * Timers and messages reach the program only through this gate, which a crash closes. Each start has a new gate; null while the process
   * is down.
   */
  #gate: Gate | null = null;
  #clock: ProcessClock | null = null;
  #isDone = false;

  constructor(options: SimulatedProcessOptions) {
    this.name = options.name;
    this.machine = options.machine;
    this.#options = options;
  }

  get dies(): boolean {
    return this.#options.dies;
  }

  get isRunning(): boolean {
    return this.#gate !== null;
  }

  start(): void {
    if (this.#isDone || this.#gate !== null) return;
    const { name, program, cluster, registry, note, onFailed } = this.#options;
    const gate = new Gate();
    const host = this.#hostOf(gate);
    this.#gate = gate;
    // Network faults that are in effect must apply to the new process too.
    cluster.links.apply();
    const thisProcess = { name, clock: host.clock, random: host.random };
    const connection = { host, ...cluster.access, logger: silentLogger, schemaRegistry: registry.optionsFor(host.clock) };
    const ottla = new Ottla({ ...connection, clientId: clientIdOf(name) });
    currentProcess
      .run(thisProcess, async () => {
        await program(ottla, connection);
        await ottla.close();
      })
      .then(
        () => {
          // The gate differs if the process has crashed since this start. The outcome of the program is then ignored.
          if (this.#gate !== gate) return;
          this.#isDone = true;
          note(`${name} has finished`);
        },
        (error: unknown) => {
          if (this.#gate !== gate) return;
          note(`${name} fails: ${messageOf(error)}`);
          this.crash();
          onFailed();
        },
      );
  }

  /** Kills the process, as SIGKILL does: none of its code runs afterwards. */
  crash(): void {
    this.#gate?.close();
    this.#clock?.stop();
    this.#gate = null;
    this.machine.kill();
  }

  /**
   * Begins a new process on the machine and returns its host (clock, network, disk). Its timers, messages and connection attempts all pass
   * through the gate, so that none reaches the program once the gate is closed.
   */
  #hostOf(gate: Gate): Host {
    const machine = this.machine.startProcess();
    const clock = new ProcessClock(machine.clock, gate);
    // Only a crash holds messages back here: the network's gate stays open.
    const flow = new MessageFlow(machine.clock, gate, new Gate());
    this.#clock = clock;
    const { network } = machine;
    return {
      ...machine,
      clock,
      network: {
        hostName: network.hostName,
        dial: async (...args) => {
          try {
            return heldSession(await network.dial(...args), flow);
          } finally {
            await flow.pass();
          }
        },
        dialFramed: async (...args) => {
          try {
            return heldDialledConnection(await network.dialFramed(...args), flow);
          } finally {
            await flow.pass();
          }
        },
        probe: async (...args) => {
          try {
            await network.probe(...args);
          } finally {
            await flow.pass();
          }
        },
        listen: (...args) => network.listen(...args),
        listenFramed: (...args) => network.listenFramed(...args),
        close: () => network.close(),
      },
    };
  }
}

/** A client id may contain only printable ASCII characters. */
function clientIdOf(name: string): string {
  return name.replaceAll(/[^\x21-\x7e]+/g, "-").slice(0, 200) || "process";
}
