import { Pace } from "@ottla/log";
import { batches, decodeBatchSync, encodeBatchSync } from "@ottla/protocol";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ReplicationCluster } from "./replication.test.kit.ts";

type Step =
  | { readonly kind: "write"; readonly keys: readonly number[]; readonly deletes: boolean }
  | { readonly kind: "compact" | "crash" | "elect"; readonly node: number }
  | { readonly kind: "boot" | "wait" | "age" };

const node = fc.integer({ min: 1, max: 3 });
const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constant("write" as const),
      keys: fc.array(fc.nat(7), { minLength: 5, maxLength: 25 }),
      deletes: fc.boolean(),
    }),
  },
  { weight: 5, arbitrary: fc.record({ kind: fc.constant("compact" as const), node }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constantFrom("crash" as const, "elect" as const), node }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constantFrom("boot" as const, "wait" as const, "age" as const) }) },
);

/**
 * Three brokers with a compacted partition, and the values that each key may have: one, unless it is unknown whether a later write
 * succeeded.
 */
class CompactedCluster {
  readonly #cluster: ReplicationCluster;
  readonly #values = new Map<string, (string | null)[]>();
  #down: { readonly nodeId: number; readonly host: ReturnType<ReplicationCluster["crash"]> } | null = null;
  #writes = 0;

  private constructor(cluster: ReplicationCluster) {
    this.#cluster = cluster;
  }

  static async start(): Promise<CompactedCluster> {
    const cluster = await ReplicationCluster.start(3, { logCacheBytes: 0 });
    await cluster.createTopic([{ replicas: [1, 2, 3] }], {
      "cleanup.policy": "compact",
      "segment.bytes": "1024",
      "delete.retention.ms": "1000",
    });
    return new CompactedCluster(cluster);
  }

  async take(one: Step): Promise<void> {
    switch (one.kind) {
      case "write":
        return this.#write(one.keys, one.deletes);
      case "compact":
        return this.#compact(one.node);
      case "crash":
        return this.#crash(one.node);
      case "elect":
        return this.#elect(one.node);
      case "boot":
        return this.boot();
      case "wait":
        return this.#cluster.clock.advance(1_500);
      case "age":
        return this.#age();
    }
  }

  /** Deletes some keys, and lets the leader forget the tombstones. */
  async #age(): Promise<void> {
    const others = Array.from({ length: 20 }, () => 7);
    await this.#write([0, 1, 2, 3, 4, 5, 6, ...others], true);
    for (let round = 0; round < 2; round++) {
      await this.#compact(this.#cluster.record().leader);
      await this.#cluster.clock.advance(1_500);
      await this.#write(others, false);
    }
    await this.#compact(this.#cluster.record().leader);
  }

  async boot(): Promise<void> {
    const down = this.#down;
    if (down === null) return;
    this.#down = null;
    await this.#cluster.boot(down.nodeId, down.host.restart());
    await this.#cluster.until(() => this.#cluster.record().isr.length === 3);
    // Later writes could hide what came back.
    await this.check();
  }

  /** Checks every replica: no latest value is lost, and none comes back. */
  async check(): Promise<void> {
    for (const nodeId of [1, 2, 3]) {
      const table = await this.#tableOf(nodeId);
      for (const [key, values] of this.#values) expect(values, `${key} at node ${nodeId}`).toContain(table.get(key) ?? null);
    }
  }

  async #write(keys: readonly number[], deletes: boolean): Promise<void> {
    const cluster = this.#cluster;
    const partition = cluster.partition(cluster.record().leader);
    let waiting = keys.length;
    for (const [at, number] of keys.entries()) {
      const key = `k${number}`;
      const value = deletes && at % 3 === 0 ? null : `${this.#writes++}`.padEnd(40, ".");
      const records = [{ key: Buffer.from(key), value: value === null ? null : Buffer.from(value), timestamp: 1_000 }];
      const { acknowledged } = partition.produce(encodeBatchSync(records), { acks: -1, timeoutMs: 30_000, nowMs: 1_000 });
      void acknowledged.then((error) => {
        this.#values.set(key, error === null ? [value] : [...(this.#values.get(key) ?? [null]), value]);
        waiting--;
      });
    }
    await cluster.until(() => waiting === 0);
  }

  async #compact(nodeId: number): Promise<void> {
    if (this.#down?.nodeId === nodeId) return;
    const { clock, codecs } = this.#cluster.node(nodeId).host;
    const resources = { mapBytes: 24 * 30, secret: new Uint8Array(8), codecs, pace: new Pace(clock, () => Infinity) };
    await this.#cluster.run(this.#cluster.partition(nodeId).compact(clock.wallMs(), resources));
  }

  async #crash(nodeId: number): Promise<void> {
    const { isr, leader } = this.#cluster.record();
    if (this.#down !== null || isr.length < 3) return;
    this.#down = { nodeId, host: this.#cluster.crash(nodeId) };
    const left = isr.filter((member) => member !== nodeId);
    if (leader === nodeId) await this.#lead(left[0] ?? -1, left);
    else this.#cluster.change({ isr: left });
  }

  async #elect(nodeId: number): Promise<void> {
    const { isr, leader } = this.#cluster.record();
    if (isr.includes(nodeId) && leader !== nodeId && this.#down?.nodeId !== nodeId) await this.#lead(nodeId, isr);
  }

  async #lead(nodeId: number, isr: number[]): Promise<void> {
    this.#cluster.elect(nodeId, isr);
    await this.#cluster.until(() => this.#cluster.partition(nodeId).role === "leader");
  }

  async #tableOf(nodeId: number): Promise<Map<string, string>> {
    const { log } = this.#cluster.partition(nodeId);
    const table = new Map<string, string>();
    for (let from = log.startOffset; from < log.endOffset;) {
      const { parts, nextOffset } = await this.#cluster.run(log.read({ from, until: log.endOffset, maxBytes: 1 << 20 }));
      for (const { bytes } of parts.flatMap((part) => [...batches(part)]))
        for (const { key, value } of decodeBatchSync(bytes)) {
          const name = Buffer.from(key ?? []).toString();
          if (value === null) table.delete(name);
          else table.set(name, Buffer.from(value).toString());
        }
      expect(nextOffset, `the offset after ${from} of ${log.endOffset} at node ${nodeId}`).toBeGreaterThan(from);
      from = nextOffset;
    }
    return table;
  }
}

test(
  "C1, C2: whichever replica is compacted, crashes or leads, none loses the latest value of a key, and no deleted key comes back",
  { tags: "slow" },
  async () => {
    await fc.assert(
      fc.property(fc.array(step, { minLength: 10, maxLength: 60 }), async (steps) => {
        const cluster = await CompactedCluster.start();
        for (const one of steps) await cluster.take(one);
        await cluster.boot();
        await cluster.check();
      }),
      {
        numRuns: 400 / Number(process.env["SWEEP_STRIDE"]),
        endOnFailure: true,
        // Tombstones go while a replica is away that has what they delete.
        examples: [[[{ kind: "write", keys: [0, 1, 2, 3], deletes: false }, { kind: "crash", node: 3 }, { kind: "age" }]]],
      },
    );
  },
);
