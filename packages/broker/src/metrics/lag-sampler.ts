import { setMaxListeners } from "node:events";
import { getOrCreate, type Timer } from "@ottla/host";
import { limits, pb, type Uuid, uuidFromBytes } from "@ottla/protocol";
import type { AskBroker } from "../ask-broker.ts";
import { askLeaders } from "../membership/ask-leaders.ts";
import type { ControllerLink } from "../membership/link.ts";
import type { PartitionTaskOptions } from "../partition/partitions.ts";
import { EARLIEST, LATEST } from "../partition/reading/list-offsets.ts";
import { READ_COMMITTED, READ_UNCOMMITTED } from "../partition/reading/readable.ts";
import { mayHaveLag, mostActiveFirst } from "./group-order.ts";
import { LagHistory, type TopicLags } from "./lag-history.ts";

const TIMEOUT_MS = 5_000;
/** The most groups whose offsets one sample fetches. More active groups take turns, and so get fewer points. */
const FETCHES_MAX = 500;
const FETCHES_AT_ONCE = 16;
/** The most committed offsets that are kept between samples. Less active groups have no history. */
const OFFSETS_MAX = 100_000;
/** A transaction's offsets appear later than their commit time, so a group counts as active for this long after its last commit. */
const ACTIVE_MS = 120_000;
/** A lag up to this may consist of transaction markers only. That costs a read to find out, of which a sample makes `READS_MAX`. */
const MARKERS_MAX = 3;
const READS_MAX = 500;

interface Components extends PartitionTaskOptions {
  readonly controllerLink: Pick<ControllerLink, "command">;
  readonly askBroker: AskBroker;
}

/** A partition that groups read, with its offsets as of the current sample; NaN while they are unknown. */
interface Log {
  readonly topicId: Uuid;
  readonly partition: number;
  start: number;
  end: number;
}

interface Position {
  readonly log: Log;
  /**
   * The committed offset. Without one, the offset of the first record from `beganMs` on, or Infinity until there is such a record. For a
   * share group, the offset up to which it has received records.
   */
  offset: number;
  /** When the group began to read the topic; set only if that is known and the group has no commit here. */
  readonly beganMs?: number | undefined;
  /** How many records below `offset` a share group has not finished. */
  readonly unfinished: number;
  /** The log's end at the last search for a record after `offset`, and whether there was none. */
  searched?: { readonly end: number; readonly isCaughtUp: boolean };
}

interface Fetched {
  readonly listed: pb.ListedGroup;
  readonly atMs: number;
  /** How many partitions the topics of the positions had. An added partition has a lag before anybody commits. */
  readonly partitionCount: number;
  readonly positions: readonly Position[];
}

/**
 * Samples the lag of all groups into a {@link LagHistory}. The live brokers with the lowest ids each do so for the whole cluster, so that
 * the history outlives the failure that one wants to look at. A sample only reads from the controllers, and mostly only the offsets of
 * groups that have committed since the previous one.
 */
export class LagSampler {
  #history = new LagHistory();
  readonly #components: Components;
  readonly #stopped = new AbortController();
  #fetched = new Map<string, Fetched>();
  #logs = new Map<string, Log>();
  #timer: Timer | null = null;

  constructor(components: Components) {
    this.#components = components;
    // Each request in flight listens to it.
    setMaxListeners(0, this.#stopped.signal);
  }

  get history(): LagHistory {
    return this.#history;
  }

  /** @param everyMs 0 takes no samples */
  start(everyMs: number): void {
    if (everyMs === 0 || this.#stopped.signal.aborted) return;
    const { clock, logger } = this.#components;
    this.#timer = clock.between(everyMs, everyMs * 1.1, () => {
      void this.#sample()
        .catch((error: unknown) => logger.debug({ err: error }, "Cannot sample the lag of groups; its history will have a gap"))
        .finally(() => this.start(everyMs));
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#stopped.abort();
  }

  async #sample(): Promise<void> {
    const { clock, image, nodeId, controllerLink } = this.#components;
    if ([...image.brokers.values()].filter((broker) => !broker.fenced && broker.nodeId < nodeId).length >= limits.lagHistoryBrokers) {
      [this.#history, this.#fetched, this.#logs] = [new LagHistory(), new Map(), new Map()];
      return;
    }
    const listed = await controllerLink.command("listGroups", { withEmptyId: false, onlyInUse: {} }, TIMEOUT_MS, {
      signal: this.#stopped.signal,
    });
    const groups = mostActiveFirst(listed.groups, clock.wallMs());
    const current = await this.#updatePositions(groups.filter(mayHaveLag));
    const positions = [...current.values()].flat();
    await this.#updateLogs([...new Set(positions.map(({ log }) => log))]);
    await this.#findFirstOffsets(positions);
    await this.#searchForRecords(positions);
    const lags = new Map<string, TopicLags | null>(groups.map(({ group }) => [group, null]));
    for (const [group, ofGroup] of current) {
      const byTopic = new Map<Uuid, number>();
      for (const each of ofGroup) byTopic.set(each.log.topicId, (byTopic.get(each.log.topicId) ?? 0) + lagOf(each));
      lags.set(group, byTopic);
    }
    this.#history.add(clock.wallMs(), lags);
  }

  /** @returns the positions of the groups for which they are up to date */
  async #updatePositions(groups: readonly pb.ListedGroup[]): Promise<Map<string, readonly Position[]>> {
    const nowMs = this.#components.clock.wallMs();
    const [before, fetched, current] = [this.#fetched, new Map<string, Fetched>(), new Map<string, readonly Position[]>()];
    const outdated: pb.ListedGroup[] = [];
    let room = OFFSETS_MAX;
    for (const listed of groups) {
      const known = before.get(listed.group);
      const size = Math.max(listed.partitions, known?.positions.length ?? 0);
      if (size > room) continue;
      room -= size;
      if (known !== undefined) fetched.set(listed.group, known);
      if (known !== undefined && isUnchanged(known, listed, nowMs) && known.partitionCount === this.#partitionCount(known.positions))
        current.set(listed.group, known.positions);
      else outdated.push(listed);
    }
    const fetchedAtMs = ({ group }: pb.ListedGroup): number => before.get(group)?.atMs ?? 0;
    const due = outdated.sort((one, other) => fetchedAtMs(one) - fetchedAtMs(other)).slice(0, FETCHES_MAX);
    this.#fetched = fetched;
    for (let from = 0; from < due.length; from += FETCHES_AT_ONCE)
      await Promise.all(
        due.slice(from, from + FETCHES_AT_ONCE).map(async (listed) => {
          const positions = await this.#fetchPositions(listed);
          fetched.set(listed.group, { listed, atMs: nowMs, partitionCount: this.#partitionCount(positions), positions });
          current.set(listed.group, positions);
        }),
      );
    return current;
  }

  #partitionCount(positions: readonly Position[]): number {
    const topics = new Set(positions.map(({ log }) => log.topicId));
    return [...topics].reduce((sum, id) => sum + (this.#components.image.topic(id)?.partitions.length ?? 0), 0);
  }

  async #fetchPositions({ group, type }: pb.ListedGroup): Promise<Position[]> {
    const { controllerLink } = this.#components;
    const [call, options] = [{ group, partitions: [] }, { signal: this.#stopped.signal }];
    if (type === pb.GroupType.SHARE) {
      const { partitions } = await controllerLink.command("describeShareOffsets", { ...call, withBlocks: false }, TIMEOUT_MS, options);
      const started = partitions.filter(({ startOffset }) => startOffset >= 0);
      return started.map((each) => ({ log: this.#logOf(each), offset: each.endOffset, unfinished: each.unfinished }));
    }
    const { offsets } = await controllerLink.command("fetchOffsets", { ...call, forLag: {} }, TIMEOUT_MS, options);
    return offsets.map((each) => ({
      log: this.#logOf(each),
      offset: each.offset < 0 ? Infinity : each.offset,
      beganMs: each.offset < 0 && each.commitTimeMs >= 0 ? each.commitTimeMs : undefined,
      unfinished: 0,
    }));
  }

  /** Groups share the object of a partition, so that its offsets are looked up once. */
  #logOf({ topicId: idBytes, partition }: pb.TopicPartition): Log {
    const topicId = uuidFromBytes(idBytes);
    const key = `${topicId}/${partition}`;
    return getOrCreate(this.#logs, key, () => ({ topicId, partition, start: Number.NaN, end: Number.NaN }));
  }

  async #updateLogs(logs: readonly Log[]): Promise<void> {
    const { image, nodeId, partitions } = this.#components;
    const read = new Set(logs);
    for (const [key, log] of this.#logs) if (!read.has(log)) this.#logs.delete(key);
    const remote: { log: Log }[] = [];
    for (const log of logs) {
      const isInSync = image.topic(log.topicId)?.partitions[log.partition]?.isr.includes(nodeId) === true;
      const replica = isInSync ? partitions.get(log.topicId, log.partition) : undefined;
      log.start = replica?.startOffset ?? Number.NaN;
      log.end = replica?.highWatermark ?? Number.NaN;
      if (replica === undefined) remote.push({ log });
    }
    const [starts, ends] = await Promise.all([
      askLeaders(this.#components, remote, { timestamp: EARLIEST, isolation: READ_UNCOMMITTED }, this.#stopped.signal),
      askLeaders(this.#components, remote, { timestamp: LATEST, isolation: READ_UNCOMMITTED }, this.#stopped.signal),
    ]);
    for (const [{ log }, offset] of starts) log.start = offset;
    for (const [{ log }, offset] of ends) log.end = offset;
  }

  async #findFirstOffsets(positions: readonly Position[]): Promise<void> {
    const queries = positions
      .filter(({ log, offset, searched }) => offset === Infinity && log.end > log.start && searched?.end !== log.end)
      .flatMap((position) => (position.beganMs === undefined ? [] : { position, log: position.log, timestamp: position.beganMs }))
      .slice(0, READS_MAX);
    const found = await askLeaders(this.#components, queries, { timestamp: LATEST, isolation: READ_UNCOMMITTED }, this.#stopped.signal);
    for (const [{ position, log }, offset] of found)
      if (offset < 0) position.searched = { end: log.end, isCaughtUp: true };
      else position.offset = offset;
  }

  async #searchForRecords(positions: readonly Position[]): Promise<void> {
    const queries = positions
      .filter(({ log, offset, searched }) => log.end > offset && log.end - offset <= MARKERS_MAX && searched?.end !== log.end)
      .slice(0, READS_MAX)
      .map((position) => ({ position, log: position.log, atOffset: position.offset }));
    for (const [{ position, log }, offset] of await askLeaders(
      this.#components,
      queries,
      { timestamp: LATEST, isolation: READ_COMMITTED },
      this.#stopped.signal,
    ))
      position.searched = { end: log.end, isCaughtUp: offset < 0 };
  }
}

/** The list of groups does not tell when a share group last made progress, or when members have subscribed to another topic. */
function isUnchanged(
  { listed: before, atMs }: Fetched,
  { type, members, partitions, lastCommitMs }: pb.ListedGroup,
  nowMs: number,
): boolean {
  return (
    type !== pb.GroupType.SHARE &&
    members === before.members &&
    (members === 0 || nowMs - atMs < ACTIVE_MS) &&
    partitions === before.partitions &&
    lastCommitMs === before.lastCommitMs &&
    atMs - lastCommitMs > ACTIVE_MS
  );
}

function lagOf({ log: { start, end }, offset, unfinished, searched }: Position): number {
  const isCaughtUp = searched?.end === end && searched.isCaughtUp;
  return unfinished + (isCaughtUp ? 0 : Math.max(0, end - Math.max(offset, start)));
}
