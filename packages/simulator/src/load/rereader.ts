import type { Ottla } from "@ottla/client";
import { delay } from "@ottla/host";
import { type CommittedLog, isVisibleAt } from "../invariants/committed-log.ts";
import type { Invariants } from "../invariants/invariants.ts";
import { Violation } from "../invariants/violation.ts";
import { RestartingProgram, type RestartingProgramOptions } from "./restarting-program.ts";

const READ_EVERY_MS = 2_000;
const READ_FOR_MS = 5_000;
const MAX_RECORDS = 60;

export interface RereaderOptions extends RestartingProgramOptions {
  readonly invariants: Invariants;
  /** The partitions to choose from. */
  partitions(): readonly { readonly topic: string; readonly partition: number }[];
  /** The value that was acknowledged at `topic-partition@offset`, if it is known. */
  valueAt(place: string): string | undefined;
}

/** Reads committed records from random old offsets, and compares them with the committed log (B8 of docs/internals/invariants.md). */
export class Rereader extends RestartingProgram<RereaderOptions> {
  constructor(options: RereaderOptions) {
    super(options, "reread");
  }

  /** Reads a partition from its start to its end.
   * @throws Error if that fails */
  async readAll(ottla: Ottla, topic: string, partition: number): Promise<void> {
    const committed = this.#committed(topic, partition);
    if (committed === undefined || committed.lastLossEpoch >= 0) return;
    const until = committed.stableOffset;
    const next = await this.#read(ottla, topic, partition, await this.#start(ottla, topic, partition), {});
    this.#checkNoneSkipped(committed, next, until);
  }

  protected async work(ottla: Ottla): Promise<void> {
    const { host, random } = this.options;
    while (!this.stopping.aborted) {
      await delay(host.clock, random.below(2 * READ_EVERY_MS));
      const partitions = this.options.partitions();
      const chosen = partitions[random.below(partitions.length)];
      if (chosen === undefined) continue;
      const { topic, partition } = chosen;
      const start = await this.#start(ottla, topic, partition);
      const end = this.#committed(topic, partition)?.stableOffset ?? 0;
      if (end <= start) continue;
      const leaving = new AbortController();
      const timer = host.clock.after(READ_FOR_MS, () => leaving.abort());
      const limits = { signal: leaving.signal, count: 1 + random.below(MAX_RECORDS), maxPartitionBytes: 256 << random.below(8) };
      await this.#read(ottla, topic, partition, start + random.below(end - start), limits).finally(() => timer.cancel());
    }
  }

  async #start(ottla: Ottla, topic: string, partition: number): Promise<number> {
    const [found] = await ottla.admin().listOffsets([{ topic, partition, at: "earliest" }]);
    const offset = found?.offset ?? 0;
    const committed = this.#committed(topic, partition);
    if (committed !== undefined && offset > committed.logStartOffset)
      this.#report(committed, `its start is given as ${offset}, but only the records below ${committed.logStartOffset} are deleted`);
    return offset;
  }

  /** @returns the offset after the last record */
  async #read(
    ottla: Ottla,
    topic: string,
    partition: number,
    from: number,
    limits: { signal?: AbortSignal; count?: number; maxPartitionBytes?: number },
  ): Promise<number> {
    await using consumer = ottla.consumer({
      assign: [{ topic, partition, offset: from }],
      offsetReset: "earliest",
      until: "end",
      ...limits,
    });
    let next = from;
    let last: { offset: number; timestamp: number } | null = null;
    for await (const { offset, value, timestamp } of consumer) {
      const committed = this.#committed(topic, partition);
      if (committed === undefined) break;
      const [batch] = committed.between(offset, Infinity);
      const expected = this.options.valueAt(`${topic}-${partition}@${offset}`);
      if (offset < next) this.#report(committed, `a reader got ${offset} in place of ${next}`);
      if (batch === undefined || !isVisibleAt(batch, Infinity)) this.#report(committed, `a reader got ${offset}, which is not committed`);
      if (expected !== undefined && expected !== Buffer.from(value ?? "").toString())
        this.#report(committed, `a reader got another value at ${offset} than was written`);
      this.#checkNoneSkipped(committed, next, offset);
      next = offset + 1;
      last = { offset, timestamp };
    }
    if (last !== null) await this.#checkTimeLookup(ottla, topic, partition, last);
    return next;
  }

  async #checkTimeLookup(ottla: Ottla, topic: string, partition: number, record: { offset: number; timestamp: number }): Promise<void> {
    const [found] = await ottla.admin().listOffsets([{ topic, partition, at: record.timestamp }]);
    const committed = this.#committed(topic, partition);
    if (committed === undefined || found === undefined || record.offset < committed.logStartOffset) return;
    if (found.offset < 0 || found.offset > record.offset || found.timestamp < record.timestamp)
      this.#report(committed, `the lookup of the time of ${record.offset} found ${found.offset}`);
  }

  #checkNoneSkipped(committed: CommittedLog, from: number, until: number): void {
    const first = Math.max(from, committed.logStartOffset);
    if (first >= until) return;
    const skipped = committed.batches.find(
      (batch) => batch.lastOffset >= first && batch.baseOffset < until && batch.damaged !== true && isVisibleAt(batch, Infinity),
    );
    if (skipped !== undefined) this.#report(committed, `a reader went from ${from} to ${until}, past ${skipped.lastOffset}`);
  }

  #committed(topic: string, partition: number): CommittedLog | undefined {
    const { invariants } = this.options;
    return invariants.committedLogs.get(invariants.logOf(`${topic}-${partition}`));
  }

  #report(committed: CommittedLog, text: string): void {
    // After a loss, an offset may have had two records.
    if (committed.lastLossEpoch < 0) this.options.invariants.report(new Violation("B8", `${committed.name}: ${text}`));
  }
}
