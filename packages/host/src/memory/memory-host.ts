import { deriveKeySync, type Disk, type Host, ManualClock, memoryCodecs, MemoryNetwork, SeededRandom, Timeline } from "@ottla/runtime";
import { WindowsDisk } from "../windows-disk.ts";
import type { KeepUnsynced } from "./disk/file-node.ts";
import { MemoryDisk } from "./disk/memory-disk.ts";
import type { DiskContent, DurableNames } from "./disk/disk-content.ts";
import { type MachineObjectStores, MemoryObjectStores } from "./memory-object-stores.ts";
import { MemoryStores } from "./memory-stores.ts";

export interface MemoryHostOptions {
  /** The seed of all random choices: the host's `random`, and what the disk keeps of unsynced or failed writes. */
  readonly seed?: number;
  /** Another machine of the same cluster, with which this one shares virtual time and the network. */
  readonly beside?: MemoryHost;
  /** The host name of this machine; `localhost` by default. Machines with the same name share their ports. */
  readonly hostName?: string;
  /** By default those of `beside`, or new ones. They outlive crashes, and an image does not copy them. */
  readonly objectStores?: MemoryObjectStores | undefined;
  readonly capacityBytes?: number;
  /** Which kind of sync makes a change of directory entries durable on this machine's disk; by default a directory sync, as in POSIX. */
  readonly durableNames?: DurableNames;
}

/** A simulated machine from one start to the next crash. {@link MemoryHost.restart} returns it as it is after the next start. */
export interface MemoryHost extends Host {
  readonly clock: ManualClock;
  readonly random: SeededRandom;
  readonly disk: MemoryDisk;
  readonly stores: MemoryStores;
  readonly objectStores: MachineObjectStores;
  readonly network: MemoryNetwork;
  readonly crashed: boolean;
  /**
   * Simulates a power failure. Afterwards the timers of this host never fire, its network sessions are reset, and its disk, files and
   * stores fail without changing anything. The clock can still be advanced.
   * @param options.keep which unsynced changes survive; "none" by default
   */
  crash(options?: { keep?: KeepUnsynced }): void;
  /**
   * Simulates SIGKILL: like a crash, but unsynced data stay in the page cache, where the next start sees them and a later power failure may
   * lose them. The peers see a reset at once.
   */
  kill(): void;
  /** Starts the machine again with what its disk kept. Crashes it first if it is still running. */
  restart(): MemoryHost;
  /** Copies the disk at this moment, so that a test can try several crashes from it. The machine goes on running. */
  image(): MachineImage;
}

/** A copy of a machine's disk at one moment, including unsynced changes. */
export interface MachineImage {
  /**
   * Starts a machine as it would be after a power failure at that moment, with a clock and a network of its own. Can be called repeatedly.
   */
  boot(options: { keep: KeepUnsynced; seed: number }): MemoryHost;
  /** Starts a machine as it would be after its process was killed at that moment: unsynced changes are visible and still not durable. */
  killed(options: { seed: number }): MemoryHost;
}

/** Creates a simulated machine, with a virtual clock and an in-memory disk and network. */
export function memoryHost(options: MemoryHostOptions = {}): MemoryHost {
  const random = new SeededRandom(options.seed ?? 1);
  const clock = new ManualClock(options.beside?.clock.timeline);
  const disk = new MemoryDisk({
    clock,
    random: random.fork(),
    durableNames: options.durableNames,
    ...(options.capacityBytes === undefined ? {} : { capacityBytes: options.capacityBytes }),
  });
  const objectStores = options.objectStores ?? options.beside?.objectStores.shared ?? new MemoryObjectStores();
  return startHost(clock, random, disk, new MemoryNetwork(clock, options.hostName, options.beside?.network.registry), objectStores);
}

/** The disk that programs on the machine use. On a simulated Windows file system it is wrapped in a {@link WindowsDisk}.
 * @param disk the machine's own disk, or a wrapper that forwards every call to it */
export function diskForPrograms({ disk: own, clock }: Pick<MemoryHost, "disk" | "clock">, disk: Disk = own): Disk {
  // Windows is simulated by the mode "files", in which only a file sync makes directory entries durable.
  return own.content.durableNames === "files" ? new WindowsDisk(disk, clock) : disk;
}

function startHost(
  clock: ManualClock,
  random: SeededRandom,
  disk: MemoryDisk,
  network: MemoryNetwork,
  objectStores: MemoryObjectStores,
): MemoryHost {
  const crash = (keep: KeepUnsynced): void => {
    if (disk.dead) return;
    disk.crash({ keep });
    clock.stop();
    network.crash();
  };
  disk.onPowerCut = crash;
  return {
    clock,
    random,
    disk,
    stores: new MemoryStores(disk),
    objectStores: objectStores.from({ hostName: network.hostName, timeline: clock.timeline, isDead: () => disk.dead }),
    network,
    codecs: memoryCodecs,
    deriveKey: deriveKeySync,
    get crashed() {
      return disk.dead;
    },
    crash: (options) => crash(options?.keep ?? "none"),
    kill() {
      if (disk.dead) return;
      disk.kill();
      clock.stop();
      network.kill();
    },
    restart() {
      crash("none");
      const next = new ManualClock(clock.timeline);
      return startHost(next, random.fork(), disk.revive(next), new MemoryNetwork(next, network.hostName, network.registry), objectStores);
    },
    image: () => imageOf(clock, disk, network.hostName, objectStores),
  };
}

function imageOf(clock: ManualClock, disk: MemoryDisk, hostName: string, objectStores: MemoryObjectStores): MachineImage {
  const { ignoreSyncs } = disk;
  const { nowMs, wallOffsetMs } = clock.timeline;
  const snapshot = disk.content.copy(new SeededRandom(1));
  const startFromSnapshot = (seed: number, simulateFailure: (content: DiskContent) => void): MemoryHost => {
    const random = new SeededRandom(seed);
    const content = snapshot.copy(random.fork());
    simulateFailure(content);
    const timeline = new Timeline();
    timeline.nowMs = nowMs;
    timeline.wallOffsetMs = wallOffsetMs;
    const newClock = new ManualClock(timeline);
    const revived = new MemoryDisk({ clock: newClock }, content);
    revived.ignoreSyncs = ignoreSyncs;
    return startHost(newClock, random, revived, new MemoryNetwork(newClock, hostName), objectStores);
  };
  return {
    boot: ({ keep, seed }) => startFromSnapshot(seed, (content) => content.crash(keep)),
    killed: ({ seed }) => startFromSnapshot(seed, (content) => content.killed()),
  };
}
