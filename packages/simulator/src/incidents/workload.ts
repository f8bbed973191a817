import type { Ottla, Producer } from "@ottla/client";
import { messageOf } from "@ottla/host";
import type { WrittenBatch } from "../disk/replica-log.ts";
import { type LogObserver, unobserved } from "../disk/replica-logs.ts";
import { Violation } from "../invariants/violation.ts";
import { ARCHIVE_TOPIC, CATALOG_TOPIC } from "../load/archivist.ts";
import { fastCleanerSettings, tableSettings } from "../load/table.ts";
import { pick } from "../pick.ts";
import type { Site } from "./site.ts";
import type { World } from "./world.ts";
import { markerOffset, type ReadRecord, type WrittenRecord, WrittenRecords } from "./written-records.ts";

const PLAIN_TOPIC = "plain";
const KEYS = 5;
const READ_FOR_MS = 10_000;
const MAX_TIME_DIFFERENCE_MS = 1e12;

interface Place {
  readonly topic: string;
  readonly partition: number;
}

const places = [
  { topic: ARCHIVE_TOPIC, partition: 0 },
  { topic: ARCHIVE_TOPIC, partition: 1 },
  { topic: PLAIN_TOPIC, partition: 0 },
  { topic: CATALOG_TOPIC, partition: 0 },
] as const satisfies readonly Place[];

const nameOf = ({ topic, partition }: Place): string => `${topic}-${partition}`;

/** Writes to a tiered, a plain and a compacted topic between the incidents, and checks what readers get. */
export class Workload {
  readonly records = new WrittenRecords();
  /** For the disks of the site that is written to. */
  readonly observer: LogObserver = {
    ...unobserved,
    appended: (log, added) => void this.#appended?.push(...added.map((batch) => ({ log, batch }))),
  };
  written = 0;
  read = 0;
  readonly #world: World;
  /** The batches of the present round. */
  #appended: { readonly log: string; readonly batch: WrittenBatch }[] | null = null;

  constructor(world: World) {
    this.#world = world;
  }

  async createTopics({ admin }: Site): Promise<void> {
    const { replicationFactor, localRetentionBytes } = this.#world.scenario;
    // No record expires or is rejected because of a wrong clock.
    const common = { "segment.bytes": "1024", "retention.ms": "-1", "message.timestamp.after.max.ms": `${MAX_TIME_DIFFERENCE_MS}` };
    const tiering = { "remote.storage.enable": "true", "local.retention.bytes": `${localRetentionBytes}` };
    await admin.alterConfigs([{ resource: { broker: "default" }, set: fastCleanerSettings }]);
    await admin.createTopics([
      { name: ARCHIVE_TOPIC, partitions: 2, replicationFactor, configs: { ...common, ...tiering } },
      { name: PLAIN_TOPIC, partitions: 1, replicationFactor, configs: common },
      { name: CATALOG_TOPIC, partitions: 1, replicationFactor, configs: { ...common, ...tableSettings } },
    ]);
  }

  /** One round: a plain producer and two transactional ones write at the same time, so that transactions overlap and span objects. */
  async write(site: Site): Promise<void> {
    const { random } = this.#world;
    const appended: { readonly log: string; readonly batch: WrittenBatch }[] = (this.#appended = []);
    await using ottla = site.connect("writer");
    const [, ...transactional] = await Promise.all([this.#sendPlain(ottla), this.#transact(ottla, "one"), this.#transact(ottla, "two")]);
    this.#appended = null;
    const logs = new Map(site.partitions.map(({ name, log }) => [name, log]));
    for (const record of transactional.flat()) {
      const batches = appended.filter(({ log }) => log === logs.get(record.partition)).map(({ batch }) => batch);
      const decidedAt = markerOffset(batches, record.offset);
      if (decidedAt === undefined) throw new Error(`The transaction of ${record.partition}@${record.offset} has ended without a marker`);
      record.decidedAt = decidedAt;
    }
    if (random.below(4) === 0) await this.#deleteOldest(ottla, pick<Place>(random, [places[0], places[2]]));
  }

  /** Begins a transaction in all partitions that never ends. The site must be destroyed afterwards. */
  async leaveTransactionOpen(site: Site): Promise<void> {
    const producer = site.connect("writer").producer({ transactionalId: "one", lingerMs: 0 });
    await new Promise<void>((resolve, reject) => {
      const sendAll = async (tx: Pick<Producer, "send">): Promise<never> => {
        for (const place of places) this.records.add({ ...(await this.#send(tx, place)), fate: "aborted" });
        resolve();
        return await new Promise<never>(() => {});
      };
      producer.transaction(sendAll).catch(reject);
    });
  }

  /** Reads all partitions until that gives every required record.
   * @throws Violation of the invariant */
  async checkAll(site: Site, invariant: string): Promise<void> {
    for (const place of places)
      await this.#world.until(invariant, async () => {
        await this.#resolveInDoubt(site, place);
        const { read, failure } = await this.#read(site, place, invariant);
        const missing = this.records.firstMissing(nameOf(place), read);
        if (site.leaderOf(nameOf(place))?.leader?.inheritedTransactions.hasInDoubt) return `${nameOf(place)} has a transaction in doubt`;
        if (missing === undefined) return null;
        const { log, lastStableOffset } = site.leaderOf(nameOf(place)) ?? {};
        const leader = `the leader's disk has ${log?.startOffset} to ${log?.endOffset}, stable up to ${lastStableOffset}`;
        return `a reader of ${nameOf(place)} stops after ${read.at(-1)?.offset}, before ${missing.offset}${failure}; ${leader}`;
      });
  }

  /** Reads the tiered partitions as far as that works. A reader may get an error, but no wrong record, and must skip none.
   * @throws Violation of the invariant */
  async checkReadable(site: Site, invariant: string): Promise<void> {
    await Promise.all(places.filter(({ topic }) => topic === ARCHIVE_TOPIC).map((place) => this.#read(site, place, invariant)));
  }

  /** Gives each transaction in doubt its real outcome, as an operator who knows the application's results does. */
  async #resolveInDoubt(site: Site, place: Place): Promise<void> {
    for (const { firstOffset } of site.leaderOf(nameOf(place))?.leader?.inheritedTransactions.inDoubt ?? []) {
      const { fate } = this.records.of(nameOf(place)).findLast(({ offset }) => offset === firstOffset) ?? {};
      const outcome = fate === "aborted" ? "abort" : "commit";
      this.#world.trace.note(`the operator resolves ${nameOf(place)}@${firstOffset}: ${outcome}`);
      // The leader may have changed. The next round tries again.
      await site.admin
        .resolveTransaction({ ...place, firstOffset, outcome })
        .catch((error: unknown) => this.#world.trace.note(`that failed: ${messageOf(error)}`));
    }
  }

  async #read(site: Site, place: Place, invariant: string): Promise<{ read: ReadRecord[]; failure: string }> {
    const read: ReadRecord[] = [];
    let failure = "";
    const leaving = new AbortController();
    const timer = this.#world.driver.clock.after(READ_FOR_MS, () => leaving.abort());
    try {
      await using ottla = site.connect("reader");
      await using consumer = ottla.consumer({ assign: [{ ...place, offset: "beginning" }], until: "end", signal: leaving.signal });
      for await (const { offset, value } of consumer) read.push({ offset, value: Buffer.from(value ?? "").toString() });
    } catch (error) {
      failure = ` (${messageOf(error)})`;
    }
    timer.cancel();
    this.read += read.length;
    const wrong = this.records.firstWrong(nameOf(place), read);
    if (wrong !== null) throw new Violation(invariant, wrong);
    return { read, failure };
  }

  async #sendPlain(ottla: Ottla): Promise<void> {
    await using producer = ottla.producer({ lingerMs: 0 });
    for (const place of [...places, ...places]) this.records.add(await this.#send(producer, place));
  }

  async #transact(ottla: Ottla, transactionalId: string): Promise<WrittenRecord[]> {
    const { random } = this.#world;
    await using producer = ottla.producer({ transactionalId, lingerMs: 0 });
    const deliberateAbort = new Error("the transaction is aborted on purpose");
    const all: WrittenRecord[] = [];
    for (let left = 3; left > 0; left -= 1) {
      const aborts = random.below(3) === 0;
      const transaction = producer.transaction(async (tx) => {
        for (let sends = 1 + random.below(6); sends > 0; sends -= 1) {
          const record = await this.#send(tx, pick<Place>(random, [places[0], places[0], ...places]));
          if (aborts) record.fate = "aborted";
          this.records.add(record);
          all.push(record);
        }
        if (aborts) throw deliberateAbort;
      });
      await transaction.catch((error: unknown) => (error === deliberateAbort ? null : Promise.reject(error)));
    }
    return all;
  }

  async #send(producer: Pick<Producer, "send">, place: Place): Promise<WrittenRecord> {
    const { random } = this.#world;
    const value = `${(this.written += 1)}`.padEnd(20 + random.below(400), ".");
    const key = place.topic === CATALOG_TOPIC ? `k${random.below(KEYS)}` : null;
    await this.#world.pause(random.below(100));
    const { offset } = await producer.send(place.topic, { key, value, partition: place.partition });
    return { partition: nameOf(place), offset, key, value, decidedAt: offset, fate: "required" };
  }

  async #deleteOldest(ottla: Ottla, place: Place): Promise<void> {
    const [end] = await ottla.admin().listOffsets([{ ...place, at: "latest" }]);
    const before = this.#world.random.below(1 + Math.floor((end?.offset ?? 0) / 3));
    this.#world.trace.note(`${nameOf(place)} is deleted below ${before}`);
    this.records.mayLose(nameOf(place), { from: 0, until: before });
    await ottla.admin().deleteRecords([{ ...place, before }]);
  }
}
