// One seed: a cluster moves to another and back, under load and faults (invariants M1 to M5).
import assert from "node:assert/strict";
import { SeededRandom } from "@ottla/host";
import { copyBack, status, verify } from "@ottla/mirror";
import { disturbCluster, disturbMirror } from "./faults.ts";
import { copyAtRetention, electUncleanly, hangTransaction } from "./incidents.ts";
import { Jobs, WORKERS } from "./jobs.ts";
import { type Seen, type Site, type SiteOptions, TwoClusters } from "./two-clusters.ts";
import { Reader, Writer } from "./workload.ts";

const FAULTS_DURING_COPY = 3;
const COMPACTED = { "cleanup.policy": "compact", "segment.bytes": "1024", "min.cleanable.dirty.ratio": "0.1" };

/** @throws Error whose cause names the violated invariant */
export function simulateMove(seed: number): Promise<void> {
  const random = new SeededRandom(seed);
  const imitate = ([undefined, "kafka-3.9", "kafka-4"] as const)[random.below(3)];
  return new TwoClusters(seed, { nodes: random.below(2) === 0 ? 1 : 3, imitate }, { nodes: 3 }).run((both) =>
    new Move(both, imitate).run().catch((cause: unknown) => {
      throw new Error(["The move has failed. The mirrors' last notices:", ...both.notices.slice(-10)].join("\n  "), { cause });
    }),
  );
}

class Move {
  readonly #both: TwoClusters;
  readonly #writer: Writer;
  /** Null for a source without share groups. */
  readonly #jobs: Jobs | null;
  /** It moves while the source is still written to. */
  readonly #early = new Reader("early");
  readonly #late = new Reader("late");

  constructor(both: TwoClusters, imitate: SiteOptions["imitate"]) {
    this.#both = both;
    this.#jobs = imitate === "kafka-3.9" ? null : new Jobs(both, imitate === undefined ? "progress" : "start offsets");
    this.#writer = new Writer(both);
  }

  async run(): Promise<void> {
    const both = this.#both;
    const { source, target } = both;
    await copyAtRetention(both);
    await source.admin.createTopics([
      { name: "orders", partitions: 2 },
      { name: "prices", partitions: 1, configs: COMPACTED },
    ]);
    await this.#copy();
    await electUncleanly(both);
    this.#writer.orders.push(await hangTransaction(both));
    await Promise.all([both.until(() => both.finish()), disturbCluster(both)]);
    for (const topic of ["orders", "clicks"])
      assert.deepEqual(await target.read(topic), await source.read(topic), `M1: the finished mirror of ${topic} differs`);
    await this.#checkPrices(target, "M2");
    assert.deepEqual(
      (await verify(both.route(), () => {})).flatMap(({ problems }) => problems),
      [],
    );
    await this.#jobs?.checkInTarget();
    both.kill();

    await this.#goBack();
    const unplaced = async (site: Site): Promise<Seen[]> => (await site.read("orders")).map((record) => ({ ...record, offset: 0 }));
    assert.deepEqual(await unplaced(source), await unplaced(target), "M4: the records that went back differ");
    await this.#checkPrices(source, "M4");
    for (const reader of [this.#early, this.#late]) {
      await reader.read(source, Infinity);
      assert.deepEqual(
        reader.values.toSorted(),
        this.#writer.orders.toSorted(),
        `M3, M4: group ${reader.group} has skipped or repeated records`,
      );
    }
  }

  async #copy(): Promise<void> {
    const both = this.#both;
    const { source, target, random } = both;
    let isDone = false;
    const disturb = async (): Promise<void> => {
      await both.pause(random.below(3_000));
      both.start();
      for (let fault = 0; fault < FAULTS_DURING_COPY; fault++) {
        await Promise.all([
          disturbCluster(both),
          disturbMirror(both),
          this.#late.read(source, random.below(30)).then(() => this.#checkSoFar()),
        ]);
        if (fault === 0) await source.admin.createPartitions("orders", 3);
        await this.#early.read(fault <= 1 ? source : target, 1 + random.below(30));
        if (fault === 1) await this.#untilReady(this.#early);
      }
      isDone = true;
    };
    await Promise.all([this.#writer.write(source, () => isDone), this.#jobs?.runInSource(() => isDone), disturb()]);
  }

  #untilReady({ group, values }: Reader): Promise<void> {
    return this.#both.until(async () => {
      const { topics, groups } = await status(this.#both.route());
      assert(
        topics.every(({ state }) => state === "copying"),
        JSON.stringify(topics),
      );
      assert.equal(groups.find((each) => each.group === group)?.state, values.length > 0 ? "ready" : undefined);
    });
  }

  async #checkSoFar(): Promise<void> {
    const { source, target } = this.#both;
    const offsets = await target.admin.fetchGroupOffsets(this.#late.group);
    if (offsets.length === 0) return;
    const [copies, originals] = [await target.read("orders"), await source.read("orders")];
    for (const { partition, offset } of offsets) {
      const isHere = (record: Seen): boolean => record.partition === partition;
      const copied = copies.filter(isHere);
      assert.deepEqual(copied, originals.filter(isHere).slice(0, copied.length), "M1: the mirror is no prefix of its source");
      assert(
        copied.some((record) => record.offset === offset - 1),
        `M3: the copied offset ${offset} is beyond the mirror's end`,
      );
    }
  }

  /** Runs are killed, or frozen and continued beside the next one. */
  async #goBack(): Promise<void> {
    const both = this.#both;
    const { target, source, random } = both;
    const run = (machine?: number): ReturnType<typeof copyBack> =>
      copyBack(both.routeBack([], machine), { onNotice: () => {}, onRecords: () => {} });
    const interruptRuns = async (): Promise<void> => {
      for (let attempt = 0; attempt < 4; attempt++) {
        await this.#writer.write(target, () => true);
        const machine = attempt % 2;
        run(machine).catch(() => {});
        await both.pause(random.below(300));
        source.thaw(1 - machine);
        await both.pause(random.below(300));
        if (random.below(2) === 0) both.kill(machine);
        else source.programMachine(machine).freeze();
      }
    };
    await Promise.all([interruptRuns(), disturbCluster(both)]);
    for (const reader of [this.#early, this.#late])
      await reader.read(target, Math.max(0, this.#writer.orders.length - reader.values.length - random.below(15)));
    await both.until(async () => {
      const { topics, groups } = await run();
      assert(
        topics.every(({ lag }) => lag === 0) && groups.every(({ group, state }) => state === (group === WORKERS ? "not copied" : "ready")),
        `M4: ${JSON.stringify({ topics, groups })}`,
      );
    });
  }

  async #checkPrices(site: Site, invariant: string): Promise<void> {
    const latest = new Map((await site.read("prices")).map(({ key, value }) => [key, value]));
    assert.deepEqual(
      new Map([...latest].filter(([, value]) => value !== null)),
      this.#writer.prices,
      `${invariant}: the latest values differ`,
    );
  }
}
