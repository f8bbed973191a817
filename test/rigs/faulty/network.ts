import { execFile } from "node:child_process";
import { mkdir } from "node:fs/promises";
import { promisify } from "node:util";

const run = promisify(execFile);
const subnet = "10.99.0";

/** Of the bridge, where the run itself lives. */
export const hubHost = `${subnet}.254`;
export const nodePort = 9095;

export type Direction = "in" | "out" | "both";

/**
 * A bridge in the namespace of the run, and a namespace with one leg on it for every node: what happens to a leg happens to that node only.
 */
export class Network {
  /** Call it only in a process that lives apart: see `isApart`. */
  static async make(): Promise<Network> {
    await mkdir("/run/netns", { recursive: true });
    await run("mount", ["-t", "tmpfs", "tmpfs", "/run/netns"]);
    await ip("link", "set", "lo", "up");
    await ip("link", "add", "hub", "type", "bridge");
    await ip("addr", "add", `${hubHost}/24`, "dev", "hub");
    await ip("link", "set", "hub", "up");
    return new Network();
  }

  host(nodeId: number): string {
    return `${subnet}.${nodeId}`;
  }

  /** The command that runs something where this node lives. */
  async leg(nodeId: number): Promise<string[]> {
    const name = `n${nodeId}`;
    await ip("netns", "add", name);
    await ip("link", "add", `leg${nodeId}`, "type", "veth", "peer", "name", "eth0", "netns", name);
    await ip("link", "set", `leg${nodeId}`, "master", "hub", "up");
    await ip("-n", name, "addr", "add", `${this.host(nodeId)}/24`, "dev", "eth0");
    await ip("-n", name, "link", "set", "eth0", "up");
    await ip("-n", name, "link", "set", "lo", "up");
    // `ip netns exec` would copy all mounts too, and so hold the other nodes' disks when they are unmounted.
    return ["nsenter", `--net=/run/netns/${name}`];
  }

  /** Packets vanish; nobody is told. With `peer` only those to and from that node. */
  async cut(nodeId: number, direction: Direction, peer?: number): Promise<void> {
    const rules = (["in", "out"] as const)
      .filter((one) => direction === "both" || direction === one)
      .flatMap((one) => {
        const whom = peer === undefined ? 'iifname != "lo"' : `ip ${one === "in" ? "saddr" : "daddr"} ${this.host(peer)}`;
        const match = peer === undefined && one === "out" ? 'oifname != "lo"' : whom;
        const hook = one === "in" ? "input" : "output";
        return [`add chain inet fault ${hook} { type filter hook ${hook} priority 0; }`, `add rule inet fault ${hook} ${match} drop`];
      });
    await inside(nodeId, "nft", [["add table inet fault", ...rules].join("; ")]);
  }

  /** The node has died: others hear that their connections with it broke, and not what it sent while it was cut off. */
  async bury(nodeId: number, others: readonly number[]): Promise<void> {
    for (const other of others) await inside(other, "ss", ["--kill", "--tcp", "dst", this.host(nodeId)]);
    await this.heal(nodeId);
  }

  /** What leaves this node goes at so many bytes per second. */
  async slow(nodeId: number, bytesPerSecond: number): Promise<void> {
    await inside(nodeId, "tc", ["qdisc", "replace", "dev", "eth0", ...bucket(bytesPerSecond)]);
  }

  /** What comes to this node does. */
  async starve(nodeId: number, bytesPerSecond: number): Promise<void> {
    await run("tc", ["qdisc", "replace", "dev", `leg${nodeId}`, ...bucket(bytesPerSecond)]);
  }

  /** Each packet is lost with this probability, both ways. */
  async lose(nodeId: number, percent: number): Promise<void> {
    const rule = (hook: string): string => `add rule inet fault ${hook} numgen random mod 100 < ${percent} drop`;
    const chain = (hook: string): string => `add chain inet fault ${hook} { type filter hook ${hook} priority 0; }`;
    await inside(nodeId, "nft", [["add table inet fault", chain("input"), rule("input"), chain("output"), rule("output")].join("; ")]);
  }

  /** The address at which other nodes reach this one. */
  nodeListener(nodeId: number): { readonly host: string; readonly port: number } {
    return { host: this.host(nodeId), port: nodePort };
  }

  /** Between this node and the others new connections to a node listener go to its port of {@link hubHost} instead; those that there are
   * break.
   * @param ports by the node that would have been reached */
  async divert(nodeId: number, ports: ReadonlyMap<number, number>): Promise<void> {
    const table = `ip detour${nodeId}`;
    for (const from of ports.keys()) {
      const to = [...ports].filter(([target]) => target !== from && (from === nodeId || target === nodeId));
      const elements = to.map(([target, port]) => `${this.host(target)} . ${nodePort} : ${hubHost} . ${port}`);
      const rules = [
        `add table ${table}`,
        `add map ${table} way { type ipv4_addr . inet_service : ipv4_addr . inet_service; elements = { ${elements.join(", ")} }; }`,
        `add chain ${table} out { type nat hook output priority -100; }`,
        `add rule ${table} out dnat to ip daddr . tcp dport map @way`,
      ];
      await inside(from, "nft", [rules.join("; ")]);
    }
    await inside(nodeId, "ss", ["--kill", "--tcp", `( sport = :${nodePort} or dport = :${nodePort} )`]);
  }

  /** The direct way again, for new connections. */
  async undivert(nodeId: number, nodeIds: readonly number[]): Promise<void> {
    const table = `ip detour${nodeId}`;
    for (const from of nodeIds) await inside(from, "nft", [`add table ${table}; delete table ${table}`]);
  }

  async heal(nodeId: number): Promise<void> {
    await inside(nodeId, "nft", ["add table inet fault; delete table inet fault"]);
    // Without a queue of its own there is nothing to delete.
    await inside(nodeId, "tc", ["qdisc", "del", "dev", "eth0", "root"]).catch(() => {});
    await run("tc", ["qdisc", "del", "dev", `leg${nodeId}`, "root"]).catch(() => {});
  }
}

function bucket(bytesPerSecond: number): string[] {
  return ["root", "tbf", "rate", `${bytesPerSecond * 8}bit`, "burst", "16kb", "latency", "400ms"];
}

function ip(...args: string[]): Promise<unknown> {
  return run("ip", args);
}

function inside(nodeId: number, program: string, args: readonly string[]): Promise<unknown> {
  return run("ip", ["netns", "exec", `n${nodeId}`, program, ...args]);
}
