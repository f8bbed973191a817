import { mirrorSettings, mirrorSource } from "@ottla/protocol";
import { forEachConcurrently, getOrCreate, messageOf } from "@ottla/runtime";
import type { Route } from "../route.ts";
import { isCompacted, keyOf, offsetIn, type Offsets, partitionsOf } from "../side.ts";
import { DELETED, findDeleted, forgetFinished } from "../topics/finished.ts";
import { findPairs, type MirroredPair, type Pair, syncedMs } from "../topics/pairs.ts";
import { copySettings, differingSettings, leftOutText } from "../topics/settings.ts";
import { maxUnsavedMs } from "../topics/synced.ts";
import type { Copier } from "./copier.ts";
import { PartitionCopy } from "./partition-copy.ts";
import { firstCopySettings } from "./source-start.ts";
import { TopicCopy } from "./topic-copy.ts";

const CONCURRENCY = 16;

/**
 * Keeps the target's topics in step with the source's: new topics, new partitions, settings and log start offsets. The records are copied
 * by the `Copier`.
 */
export class TopicFollower {
  pairs: readonly Pair[] = [];
  readonly copies = new Map<string, TopicCopy>();
  /** By topic: what the last round could not do. */
  #failures = new Map<string, string>();
  /** Sentences for the operator about the settings, records and topics that are not copied. */
  notes: string[] = [];
  /**
   * The ids of the topics that this process knows to be finished. If somebody deletes such a topic in the target, this process does not
   * copy it again.
   */
  readonly #finishedIds = new Set<string>();
  #deletedNames: readonly string[] = [];
  readonly #route: Route;
  readonly #copier: Copier;

  constructor(route: Route, copier: Copier) {
    this.#route = route;
    this.#copier = copier;
  }

  /** Why the copy of a topic makes no progress; null if nothing is known to hinder it. */
  problemOf(pair: Pair): string | null {
    if ("problem" in pair) return pair.problem;
    const copy = this.copies.get(pair.name);
    const failing = copy?.partitions.find(({ problem }) => problem !== null);
    return copy?.divergence ?? this.#failures.get(pair.name) ?? failing?.problem ?? null;
  }

  /** @throws ProtocolError if a cluster cannot be reached */
  async runRound(): Promise<void> {
    const { source, target } = this.#route;
    const failures = new Map<string, string>();
    const forEach = <T extends Pair>(pairs: readonly T[], step: (pair: T) => Promise<void>): Promise<void> =>
      forEachConcurrently(pairs, CONCURRENCY, (pair) =>
        step(pair).catch((error: unknown) => void failures.set(pair.name, messageOf(error))),
      );

    await this.#findPairs();
    const incomplete = this.pairs.filter((pair) => pair.state === "new" || (pair.state === "copying" && lacksPartitions(pair)));
    const unmirrored = incomplete.flatMap((pair) => (pair.state === "new" ? partitionsOf(pair.source) : []));
    await forgetFinished(target, incomplete);
    const firstEnds = await source.offsets(unmirrored, "end");
    await forEach(incomplete, (pair) => this.#create(pair, firstEnds));
    if (incomplete.length > 0) await this.#findPairs();

    const notes = this.#deletedNames.map(deletedText);
    const copying = this.pairs.filter((pair): pair is MirroredPair => pair.state === "copying");
    await forEach(copying, async (pair) => {
      // The settings are copied before the first record, because the target might compact topics by default.
      const leftOut = await copySettings(target, pair.name, differingSettings(pair.source, pair.target));
      notes.push(...leftOut.map((setting) => leftOutText(pair.name, setting)));
      this.#startCopying(pair);
      if (this.copies.get(pair.name)?.wasOvertaken === true) notes.push(overtakenText(pair.name));
    });
    this.notes = notes;

    const timeMs = source.clock.wallMs();
    const partitions = [...this.copies.values()].flatMap((copy) => copy.partitions);
    const states = new Map(partitions.map((each) => [each, each.state]));
    const [stable, ends, starts, copiedStarts, copiedEnds] = await Promise.all([
      source.offsets(partitions, "stable"),
      source.offsets(partitions, "end"),
      source.offsets(partitions, "start"),
      target.offsets(partitions, "start"),
      target.offsets(partitions, "end"),
    ]);
    // Checks whether the target has lost records. An import would notice that, but a quiet partition has no imports.
    for (const [each, state] of states)
      if (state.kind === "located" && Number(copiedEnds.get(keyOf(each))) < state.endOffset) each.locateAgain();
    await forEach(copying, async ({ name }) => {
      const copy = this.copies.get(name);
      if (copy === undefined) return;
      if (copy.divergence !== null) return target.setTopic(name, { [mirrorSettings.error]: copy.divergence });
      copy.onSourceOffsets(timeMs, { stable, ends });
      await this.#saveSyncedTime(copy);
      await this.#followStarts(copy, starts, copiedStarts);
    });
    this.#failures = failures;
  }

  async #findPairs(): Promise<void> {
    const found = await findPairs(this.#route);
    const deleted = await findDeleted(this.#route.target, found);
    for (const pair of found) {
      if (pair.state === "finished" || (pair.state === "new" && deleted.has(pair.name))) this.#finishedIds.add(pair.source.id);
      if (pair.state === "copying") this.#finishedIds.delete(pair.source.id);
    }
    const isDeleted = (pair: Pair): boolean => pair.state === "new" && this.#finishedIds.has(pair.source.id);
    this.#deletedNames = found.filter(isDeleted).map(({ name }) => name);
    this.pairs = found.filter((pair) => !isDeleted(pair));
    const states = new Map(this.pairs.map(({ name, state }) => [name, state]));
    for (const [name, copy] of this.copies) {
      copy.isDropped = states.get(name) !== "copying" && states.get(name) !== "unknown";
      if (copy.isDropped) this.copies.delete(name);
    }
  }

  async #create(pair: Pair, sourceEnds: Offsets): Promise<void> {
    const { source, target } = this.#route;
    if ("problem" in pair) return;
    const { name, id, partitions } = pair.source;
    if (pair.state !== "new") return target.admin.createPartitions(name, partitions.length, target.limits);
    const configs = {
      [mirrorSettings.source]: mirrorSource(id, source.clusterId),
      [mirrorSettings.syncedMs]: String(Math.floor(source.clock.wallMs())),
      ...firstCopySettings(pair.source, sourceEnds),
      // The target may enable tiered storage for new topics by default. A tiered topic cannot be compacted, so we turn tiering off.
      ...(isCompacted(pair.source) && { "remote.storage.enable": "false" }),
    };
    await target.createTopicIfMissing(name, partitions.length, configs);
  }

  #startCopying(pair: MirroredPair): void {
    const nowMs = this.#route.source.clock.wallMs();
    const copy = getOrCreate(this.copies, pair.name, () => new TopicCopy(pair, nowMs));
    copy.update(pair, nowMs);
    while (copy.partitions.length < pair.source.partitions.length) {
      const added = new PartitionCopy(copy, copy.partitions.length);
      copy.partitions.push(added);
      this.#copier.add(added);
    }
  }

  async #saveSyncedTime(copy: TopicCopy): Promise<void> {
    const { name, source, target } = copy.pair;
    if (Math.abs(copy.syncedMs - syncedMs(target)) > maxUnsavedMs(source))
      await this.#route.target.setTopic(name, { [mirrorSettings.syncedMs]: String(Math.floor(copy.syncedMs)) });
  }

  /**
   * Deletes from the target the records that the source has deleted. A copy that ends below the source's log start offset keeps its
   * records, because they may exist nowhere else.
   */
  async #followStarts({ partitions, pair }: TopicCopy, starts: Offsets, copiedStarts: Offsets): Promise<void> {
    const { admin, limits } = this.#route.target;
    const deletions = partitions.flatMap((each) => {
      const before = offsetIn(starts, each);
      return each.hasReached(before) && before > offsetIn(copiedStarts, each)
        ? { topic: pair.name, partition: each.partition, before }
        : [];
    });
    if (deletions.length > 0) await admin.deleteRecords(deletions, limits);
  }
}

function deletedText(topic: string): string {
  return `Topic "${topic}": ${DELETED}`;
}

function overtakenText(topic: string): string {
  return `Topic "${topic}": the source has deleted old records before the first copy reached them, so it continues at the source's new start`;
}

function lacksPartitions({ source, target }: MirroredPair): boolean {
  return target.partitions.length < source.partitions.length;
}
