import { accessSync, constants, existsSync, readFileSync, statSync } from "node:fs";
import { hostname } from "node:os";
import { whyUnreadable } from "../../credential-files.ts";
import { UsageError } from "../../exit-codes.ts";
import { readValueFile } from "../../text-files.ts";
import { askZookeeper } from "./ask-zookeeper.ts";
import type { ZookeeperAnswer } from "./zookeeper.ts";

/** The container's host name, file system and network, as far as the translation of Kafka's variables needs them. */
export interface ContainerHost {
  readonly hostName: string;
  /** The paths on which a disk is mounted. */
  readonly mounts: readonly string[];
  /**
   * Finds out whether an Ottla node responds at the ZooKeeper address. In a compose file written for Kafka, an Ottla controller can replace
   * the ZooKeeper service.
   * @param servers the value of `KAFKA_ZOOKEEPER_CONNECT`
   */
  askZookeeper(servers: string): Promise<ZookeeperAnswer>;
  exists(path: string): boolean;
  /** The uid of the user who owns a folder, if this process may not write there; otherwise null. */
  ownerIfUnwritable(path: string): number | null;
  /** @param variable the variable that names the file. An error does not show the path, which may be a password in the wrong place. */
  readFile(path: string, variable: string): string;
}

/** The surroundings of this process. */
export function containerHost(signal: AbortSignal): ContainerHost {
  return {
    hostName: hostname(),
    mounts: mountedDisks(),
    askZookeeper: (servers) => askZookeeper(servers, signal),
    exists: existsSync,
    ownerIfUnwritable(path) {
      try {
        accessSync(path, constants.W_OK);
        return null;
      } catch {
        return statSync(path).uid;
      }
    },
    readFile(path, variable) {
      try {
        return readValueFile(path);
      } catch (error) {
        throw new UsageError(`Cannot read the file that ${variable} names: ${whyUnreadable(error)}`);
      }
    },
  };
}

/**
 * The mount points, except for in-memory file systems. A line of mountinfo has the path in its fifth column, and the file system type after
 * a dash.
 */
function mountedDisks(): string[] {
  if (!existsSync("/proc/self/mountinfo")) return [];
  return readFileSync("/proc/self/mountinfo", "utf8")
    .split("\n")
    .flatMap((line) => {
      const path = line.split(" ")[4];
      // mountinfo writes a space in a path as \040.
      return path === undefined || / - (tmpfs|proc|sysfs|devpts|mqueue|cgroup2?) /.test(line) ? [] : path.replaceAll("\\040", " ");
    });
}
