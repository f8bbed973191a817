import assert from "node:assert";
import {
  type ByteRange,
  delay,
  getOrCreate,
  type ListedObject,
  ManualClock,
  type ObjectStore,
  ObjectStoreError,
  type ObjectStoreFactory,
  parseObjectStoreUrl,
  type Timeline,
} from "@ottla/runtime";
import { assertObjectKey } from "../object-key.ts";
import { MemoryBucket } from "./memory-bucket.ts";
import { SharedLink } from "./shared-link.ts";

export interface ObjectRequest {
  readonly kind: "put" | "get" | "list" | "remove";
  readonly url: string;
  /** For "list" the prefix, for "remove" the first key. */
  readonly key: string;
  /** The machine that sends it; "" for a store that was opened without one. */
  readonly hostName: string;
}

/**
 * What goes wrong with a request.
 * - "fail", "refuse": it has no effect, and throws "unavailable" or "refused".
 * - "hang": it has no effect, and throws at its deadline.
 * - "lose-answer": it takes effect, and throws.
 * - `lateMs`: it throws, and takes effect that much later, even if its machine has crashed by then.
 * - `slowMs`: it succeeds after that much more latency.
 * - `bytesPerSecond`: it succeeds, over a link with this bandwidth in each direction. A machine's requests with this fault share the link.
 */
export type ObjectFault =
  | "fail"
  | "refuse"
  | "hang"
  | "lose-answer"
  | { readonly lateMs: number }
  | { readonly slowMs: number; readonly bytesPerSecond?: number };

/** The machine from which a store is used. */
interface Sender {
  readonly hostName: string;
  readonly timeline: Timeline;
  isDead(): boolean;
}

/** A machine with its link to the stores. */
interface LinkedSender extends Sender {
  readonly uplink: SharedLink;
  readonly downlink: SharedLink;
}

/**
 * The simulated object stores of a cluster, with URLs such as memory://backups. Every name is a bucket of its own. It draws no random
 * numbers, and sets no timers unless there are latencies or faults.
 */
export class MemoryObjectStores implements ObjectStoreFactory {
  /** A request takes effect after half of this time, even if its machine has crashed or its caller has stopped waiting by then. */
  latencyMs = 0;
  /** An outage: every request fails. */
  down = false;
  /** Asked once for each request, when it is sent. */
  fault: ((request: ObjectRequest) => ObjectFault | null | undefined) | null = null;
  /** When a request that hangs times out. */
  deadlineMs = 30_000;
  /** How many keys one request lists or removes. */
  pageSize = 1000;
  /** The requests sent so far, including those that failed. */
  readonly requests: Record<ObjectRequest["kind"], number> = { put: 0, get: 0, list: 0, remove: 0 };
  /** The bytes that requests have stored and read so far. */
  readonly bytes = { put: 0, get: 0 };
  /** How far the stores' clock is ahead. */
  clockErrorMs = 0;
  readonly #startMs = new ManualClock().wallMs();
  readonly #buckets = new Map<string, MemoryBucket>();

  bucket(url: string): MemoryBucket {
    const location = parseObjectStoreUrl(url);
    if (location.kind !== "memory") throw new ObjectStoreError("refused", `Cannot use ${url} on a simulated machine; use memory://name`);
    return getOrCreate(this.#buckets, location.name, () => new MemoryBucket());
  }

  /** The stores' own clock, which does not jump with those of the machines. */
  timeMs({ nowMs }: Timeline): number {
    return Math.floor(this.#startMs + nowMs + this.clockErrorMs);
  }

  /** Opens a store outside of any machine. It has no clock, so its requests take no time. */
  open(url: string): ObjectStore {
    return new MemoryObjectStore(this, url, null);
  }

  /** The stores as one machine sees them. */
  from(sender: Sender): MachineObjectStores {
    const clock = new ManualClock(sender.timeline);
    const linked = { ...sender, uplink: new SharedLink(clock), downlink: new SharedLink(clock) };
    return { shared: this, open: (url) => new MemoryObjectStore(this, url, linked) };
  }
}

export interface MachineObjectStores extends ObjectStoreFactory {
  readonly shared: MemoryObjectStores;
}

class MemoryObjectStore implements ObjectStore {
  readonly url: string;
  readonly #stores: MemoryObjectStores;
  readonly #bucket: MemoryBucket;
  readonly #sender: LinkedSender | null;
  /** Not the machine's own clock, which stops at a crash while requests are still under way. */
  readonly #clock: ManualClock | null;
  #isClosed = false;

  constructor(stores: MemoryObjectStores, url: string, sender: LinkedSender | null) {
    this.url = url;
    this.#stores = stores;
    this.#bucket = stores.bucket(url);
    this.#sender = sender;
    this.#clock = sender && new ManualClock(sender.timeline);
  }

  async put(key: string, parts: readonly Uint8Array[], signal: AbortSignal): Promise<void> {
    assertObjectKey(key);
    const bytes = new Uint8Array(Buffer.concat(parts));
    const store = (): void => {
      this.#bucket.put(key, bytes, this.#sender === null ? undefined : this.#stores.timeMs(this.#sender.timeline));
      this.#stores.bytes.put += bytes.length;
    };
    await this.#request("put", key, signal, store, bytes.length);
  }

  async get(key: string, range: ByteRange | null, signal: AbortSignal): Promise<Uint8Array> {
    assertObjectKey(key);
    assert(range === null || range.length > 0, "A range must have at least one byte");
    return await this.#request("get", key, signal, () => {
      const bytes = this.#bucket.get(key);
      if (bytes === undefined) throw new ObjectStoreError("missing", `Cannot get ${key} in ${this.url}: there is no such object`);
      const part = new Uint8Array(range === null ? bytes : bytes.subarray(range.position, range.position + range.length));
      this.#stores.bytes.get += part.length;
      return part;
    });
  }

  async *list(prefix: string, after: string, signal: AbortSignal): AsyncIterable<ListedObject> {
    for (let last = after; ;) {
      const { pageSize } = this.#stores;
      const page = await this.#request("list", prefix, signal, () => this.#bucket.page(prefix, last, pageSize));
      yield* page;
      if (page.length < pageSize) return;
      last = page.at(-1)?.key ?? last;
    }
  }

  async remove(keys: readonly string[], signal: AbortSignal): Promise<void> {
    keys.forEach(assertObjectKey);
    const { pageSize } = this.#stores;
    for (let at = 0; at < keys.length; at += pageSize) {
      const page = keys.slice(at, at + pageSize);
      await this.#request("remove", page[0] ?? "", signal, () => page.forEach((key) => this.#bucket.delete(key)));
    }
  }

  close(): void {
    this.#isClosed = true;
  }

  async #request<T>(kind: ObjectRequest["kind"], key: string, signal: AbortSignal, apply: () => T, sentBytes = 0): Promise<T> {
    const failure = (why: string, errorKind: ObjectStoreError["kind"] = "unavailable"): ObjectStoreError =>
      new ObjectStoreError(errorKind, `Cannot ${kind} ${key} in ${this.url}: ${why}`);
    const assertUsable = (): void => {
      signal.throwIfAborted();
      if (this.#sender?.isDead() === true) throw failure("the machine is off");
      if (this.#isClosed) throw failure("the store was closed");
    };
    assertUsable();
    const stores = this.#stores;
    stores.requests[kind]++;
    const fault = stores.down ? "fail" : stores.fault?.({ kind, url: this.url, key, hostName: this.#sender?.hostName ?? "" });
    const numbers: { lateMs?: number; slowMs?: number; bytesPerSecond?: number } = typeof fault === "string" ? {} : (fault ?? {});
    const { lateMs, slowMs = 0, bytesPerSecond } = numbers;
    if (bytesPerSecond !== undefined) {
      await this.#sender?.uplink.carry(sentBytes, bytesPerSecond, signal);
      assertUsable();
    }
    const latencyMs = fault === "hang" ? stores.deadlineMs : stores.latencyMs + slowMs;

    let answer = (): T => {
      throw failure(
        fault === "hang" ? `no answer within ${latencyMs} ms` : "simulated failure",
        fault === "refuse" ? "refused" : undefined,
      );
    };
    const takeEffect = (): void => {
      try {
        const result = apply();
        if (fault !== "lose-answer" && lateMs === undefined) answer = () => result;
      } catch (error) {
        if (fault === "lose-answer" && error instanceof ObjectStoreError) return;
        answer = () => {
          throw error;
        };
      }
    };
    if (fault !== "fail" && fault !== "refuse" && fault !== "hang") {
      const effectMs = lateMs === undefined ? latencyMs / 2 : latencyMs + lateMs;
      if (this.#clock === null || effectMs === 0) takeEffect();
      else this.#clock.after(effectMs, takeEffect);
    }
    await (this.#clock === null || latencyMs === 0 ? Promise.resolve() : delay(this.#clock, latencyMs, signal));
    assertUsable();
    const result = answer();
    if (bytesPerSecond !== undefined && result instanceof Uint8Array) {
      await this.#sender?.downlink.carry(result.length, bytesPerSecond, signal);
      assertUsable();
    }
    return result;
  }
}
