import { Ottla } from "@ottla/client";
import { type Disk, diskForPrograms, type Host, memoryHost, type MemoryHost, silentLogger } from "@ottla/host";
import { Node, type Settings } from "@ottla/node";

const listener = { host: "node", port: 9093 };
const address = `${listener.host}:${listener.port}`;

/** The sizes are small, so that a short load rolls segments, writes checkpoints and removes old segments. */
const settings: Settings = {
  "data.dir": "/ottla",
  "grpc.listeners": address,
  "http.listeners": "",
  "log.segment.bytes": 1024,
  "log.index.interval.bytes": 256,
  // Each start of a node allocates a cache of this size with its first append.
  "log.cache.bytes": 65_536,
  "log.retention.check.interval.ms": 40,
  "controller.log.checkpoint.records": 12,
  "auto.create.topics.enable": false,
  "shutdown.timeout.ms": 1_000,
};

/** So small that the log directory does not reserve space for a full disk. Otherwise each start would write 8 MiB. */
const capacityBytes = 14 << 20;

/**
 * The sizes of the write journal. Each is used by two seeds in a row, one for each system. The first is trimmed all the time and is often
 * full, so that segments are synced too.
 */
const journalSizes = [6144, 0, 65_536] as const;

/** The limit in virtual time for a start, a call or a whole load. */
const limitMs = 120_000;

/** A simulated machine for a node and one for its client. They share a virtual clock and a network. */
export class World {
  static readonly listener = listener;
  readonly machine: MemoryHost;
  readonly client: MemoryHost;
  readonly journalBytes: number;

  constructor(machine: MemoryHost, journalBytes: number = journalSizes[0]) {
    this.journalBytes = journalBytes;
    this.machine = machine;
    this.client = memoryHost({ seed: 7, beside: machine, hostName: "client" });
  }

  /** Creates new machines with empty disks. With an even seed the node runs on Windows, where names become durable in another way. */
  static create(seed: number): World {
    return new World(
      memoryHost({ seed, hostName: "node", capacityBytes, durableNames: seed % 2 === 0 ? "files" : "directories" }),
      journalSizes[Math.floor((seed - 1) / 2) % journalSizes.length],
    );
  }

  /** Starts the node, on another disk if `disk` is given. */
  startNode(disk: Disk = this.machine.disk): Promise<Node> {
    const { clock, random, stores, network, codecs, deriveKey } = this.machine;
    const host: Host = { clock, random, disk: diskForPrograms(this.machine, disk), stores, network, codecs, deriveKey };
    return Node.start({ config: { ...settings, "log.journal.bytes": this.journalBytes }, host, logger: silentLogger });
  }

  connect(): Ottla {
    return new Ottla({ bootstrap: address, host: this.client, requestTimeoutMs: 5_000 });
  }

  /** Lets virtual time pass until the work has ended. */
  run<T>(work: Promise<T>): Promise<T> {
    return this.client.clock.run(work, limitMs);
  }
}
