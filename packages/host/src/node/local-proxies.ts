// A plain proxy_pass of nginx 1.29.7 or later forwards a request exactly as curl would send it. Only the process at the other end of the
// connection tells them apart, and Linux shows that in /proc.
import { readdirSync, readFileSync } from "node:fs";
import { readdir, readFile, readlink } from "node:fs/promises";
import type { Socket } from "node:net";
import type { Clock } from "@ottla/runtime";

/** Headers that proxies add to the requests that they forward. */
export const FORWARDING_HEADERS = ["forwarded", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip", "via"];
/** The proxies that add no forwarding header by default. */
const PROXY_NAME = /^(nginx|openresty|haproxy)(-debug|-?[\d.]+)?$/;
/** How long the name of a process is remembered. It changes when the process executes another program, or its id is reused. */
const NAMES_MAX_AGE_MS = 10_000;
/** The inode of a socket that no process holds. */
const CLOSED_INODE = "0";

/** Finds out whether a proxy on this machine has opened a connection. */
export class LocalProxies {
  readonly #clock: Clock;
  readonly #bySocket = new WeakMap<Socket, Promise<string | null>>();
  /** The names of the machine's processes, by process id. */
  readonly #names = new Map<string, string>();
  #namesSinceMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The name of the proxy at the other end of a loopback connection; null for another program, and if the system does not tell. */
  nameAt(socket: Socket): Promise<string | null> {
    let name = this.#bySocket.get(socket);
    if (name === undefined) this.#bySocket.set(socket, (name = this.#find(socket)));
    return name;
  }

  async #find(socket: Socket): Promise<string | null> {
    const proxies = process.platform === "linux" ? this.#runningProxies() : [];
    const [first] = proxies;
    if (first === undefined) return null;
    const peer = await findSocket(socket, "self");
    if (peer !== undefined)
      for (const { pid, name, uid } of await workersOf(proxies)) if (uid === peer.uid && (await hasSocket(pid, socket, peer))) return name;
    // A proxy closes its socket as soon as its own client does, and then nothing tells who has sent the request.
    const after = socket.readable ? peer : await findSocket(socket, "self");
    return after?.inode === CLOSED_INODE || (after === undefined && !socket.readable) ? first[1] : null;
  }

  /** Reads synchronously, because these files are in memory and the thread pool belongs to the logs. */
  #runningProxies(): [pid: string, name: string][] {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#namesSinceMs > NAMES_MAX_AGE_MS) {
      this.#names.clear();
      this.#namesSinceMs = nowMs;
    }
    for (const pid of unlessUnreadable(() => readdirSync("/proc")) ?? [])
      if (/^\d+$/.test(pid) && !this.#names.has(pid))
        this.#names.set(pid, unlessUnreadable(() => readFileSync(`/proc/${pid}/comm`, "utf8").trim()) ?? "");
    return [...this.#names].filter(([, name]) => PROXY_NAME.test(name));
  }
}

interface PeerSocket {
  readonly uid: string;
  readonly inode: string;
}

/** Leaves out the masters, which only start the other processes. They run as root, and say nothing about root's own requests. */
async function workersOf(
  proxies: readonly [pid: string, name: string][],
): Promise<{ pid: string; name: string; uid: string | undefined }[]> {
  const processes = await Promise.all(
    proxies.map(async ([pid, name]) => {
      const status = await readFile(`/proc/${pid}/status`, "utf8").catch(() => "");
      return { pid, name, uid: /^Uid:\s+\d+\s+(\d+)/m.exec(status)?.[1], parent: /^PPid:\s+(\d+)/m.exec(status)?.[1] };
    }),
  );
  return processes.filter(({ pid }) => !processes.some(({ parent }) => parent === pid));
}

/** The socket at the other end of a loopback connection, if it is in the network namespace of this process. */
async function findSocket({ remotePort: fromPort = 0, localPort: toPort = 0 }: Socket, pid: string): Promise<PeerSocket | undefined> {
  const hex = (port: number): string => port.toString(16).toUpperCase().padStart(4, "0");
  // The columns are: slot, local address, remote address, four more, uid, timeout, inode.
  const row = new RegExp(`^ *\\d+: \\w+:${hex(fromPort)} \\w+:${hex(toPort)}(?: +\\S+){4} +(\\d+) +\\S+ +(\\d+)`, "m");
  for (const table of [`/proc/${pid}/net/tcp`, `/proc/${pid}/net/tcp6`]) {
    const [, uid, inode] = row.exec(await readFile(table, "utf8").catch(() => "")) ?? [];
    if (uid !== undefined && inode !== undefined) return { uid, inode };
  }
  return undefined;
}

/** The sockets of another user's process cannot be listed. Then each socket of that user counts, if the proxy shares its network. */
async function hasSocket(pid: string, socket: Socket, { inode }: PeerSocket): Promise<boolean> {
  const descriptors = await readdir(`/proc/${pid}/fd`).catch(() => null);
  if (descriptors === null) return (await findSocket(socket, pid)) !== undefined;
  for (const each of descriptors) if ((await readlink(`/proc/${pid}/fd/${each}`).catch(() => "")) === `socket:[${inode}]`) return true;
  return false;
}

/** A process may end at any time, and /proc may be hidden. */
function unlessUnreadable<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}
