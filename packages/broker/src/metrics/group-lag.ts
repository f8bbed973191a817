import { type Codecs, gauge, type Metric } from "@ottla/host";
import { bounds, type BoundUsage, usageOfFixed } from "@ottla/metadata";
import { pb, uuidFromBytes } from "@ottla/protocol";
import { type NodeConfig, scaledToMemory } from "@ottla/settings";
import type { ControllerLink } from "../membership/link.ts";
import type { PartitionTaskOptions } from "../partition/partitions.ts";
import { reportsForCluster } from "./cluster-samples.ts";
import { isActive, mayHaveLag, mostActiveFirst } from "./group-order.ts";
import { type GroupPosition, groupSeries } from "./group-series.ts";
import { type SharePosition, shareLagSamples } from "./share-samples.ts";
import { UnreadTimes } from "./unread-times.ts";

/** Committed offsets are fetched from the controllers at most this often, and only while metrics are scraped. */
const REFRESH_MS = 15_000;
const COMMAND_TIMEOUT_MS = 5_000;
/** The most idle groups whose offsets one refresh fetches. A metric says how many groups are left out. */
const IDLE_GROUPS_MAX = 500;
/** The most offsets with series of their own, and the most idle groups with a series of their member count. */
const OFFSETS_MAX = bounds.lag_series.limit;
/** Active groups get their totals far beyond OFFSETS_MAX, because an alert on their lag must be able to fire. */
const ACTIVE_OFFSETS_IN_FULL_PLAN = 200_000;
const LEAST_ACTIVE_OFFSETS = 20_000;
const FETCHES_AT_ONCE = 16;

interface Collected {
  readonly positions: GroupPosition[];
  readonly sharePositions: SharePosition[];
  groupCount: number;
}

function sizeOf({ positions, sharePositions }: Collected): number {
  return positions.length + sharePositions.length;
}

/** The components of the broker that {@link GroupLag} needs. */
export interface GroupLagComponents extends PartitionTaskOptions {
  readonly codecs: Codecs;
  /** The connection to the controllers, which store the offsets of groups. */
  readonly controllerLink: Pick<ControllerLink, "command">;
}

/**
 * Computes the lag metrics of consumer groups and share groups. Only the leader of a partition reports its lag, so that each lag appears
 * once in the cluster.
 */
export class GroupLag {
  readonly #components: GroupLagComponents;
  /** Looks up the timestamp of the oldest record that a group has not read (`unreadSinceMs`), for the lag in seconds. */
  readonly #unreadTimes: UnreadTimes;
  #positions: readonly GroupPosition[] = [];
  #sharePositions: readonly SharePosition[] = [];
  #groups: readonly pb.ListedGroup[] = [];
  /** The number of groups left out. */
  #omittedGroups = 0;
  #activeOffsets = 0;
  readonly #maxActiveOffsets: number;
  #refreshStartedMs = Number.NEGATIVE_INFINITY;
  #isRefreshing = false;

  constructor(components: GroupLagComponents, config: NodeConfig) {
    this.#maxActiveOffsets = scaledToMemory(config, ACTIVE_OFFSETS_IN_FULL_PLAN, LEAST_ACTIVE_OFFSETS);
    this.#components = components;
    this.#unreadTimes = new UnreadTimes(components);
  }

  /**
   * Returns the lag as of the last refresh. If that refresh is stale, a new one starts in the background, and a later scrape gets its
   * result.
   */
  samples(): Metric[] {
    const { clock, image } = this.#components;
    const nowMs = clock.monotonicMs();
    if (!this.#isRefreshing && nowMs - this.#refreshStartedMs >= REFRESH_MS) {
      this.#isRefreshing = true;
      this.#refreshStartedMs = nowMs;
      void this.#refresh();
    }
    return [
      ...groupSeries(this.#positions, { clusterId: image.clusterId ?? "", nowMs: clock.wallMs(), maxDetailed: OFFSETS_MAX }),
      ...shareLagSamples(this.#sharePositions, clock.wallMs()),
      {
        type: "gauge",
        name: "kafka_consumergroup_members",
        help: "Members of the group; reported for all groups by the live broker with the lowest id",
        values: reportsForCluster(image, this.#components.nodeId)
          ? this.#groups
              .filter(({ members }, at) => members > 0 || at < OFFSETS_MAX)
              .map(({ group, members }) => ({ labels: { consumergroup: group }, value: members }))
          : [],
      },
      gauge("ottla_consumergroups", "Groups that have members, or have been used within offsets.retention.minutes", this.#groups.length),
      gauge("ottla_consumergroups_not_shown", "Groups whose lag is left out, because there are too many", this.#omittedGroups),
    ];
  }

  /** As of the last refresh. */
  usages(): BoundUsage[] {
    return [
      { name: "lag_offsets", used: this.#activeOffsets, limit: this.#maxActiveOffsets },
      usageOfFixed("lag_series", Math.min(this.#positions.length, OFFSETS_MAX)),
    ];
  }

  async #refresh(): Promise<void> {
    try {
      const { groups } = await this.#components.controllerLink.command(
        "listGroups",
        { withEmptyId: false, onlyInUse: {} },
        COMMAND_TIMEOUT_MS,
      );
      const nowMs = this.#components.clock.wallMs();
      const ordered = mostActiveFirst(groups, nowMs);
      const reading = ordered.filter(mayHaveLag);
      const active = reading.filter((group) => isActive(group, nowMs));
      const idle = reading.filter((group) => !isActive(group, nowMs)).slice(0, IDLE_GROUPS_MAX);
      const collected: Collected = { positions: [], sharePositions: [], groupCount: 0 };
      await this.#collect(active, this.#maxActiveOffsets, collected);
      const activeOffsets = sizeOf(collected);
      await this.#collect(idle, Math.min(activeOffsets + OFFSETS_MAX, this.#maxActiveOffsets), collected);
      const { positions, sharePositions, groupCount } = collected;
      await this.#unreadTimes.updatePositions([...positions, ...sharePositions]);
      this.#positions = positions;
      this.#sharePositions = sharePositions;
      this.#groups = ordered;
      this.#omittedGroups = reading.length - groupCount;
      this.#activeOffsets = activeOffsets;
    } catch (error) {
      // The previous values are kept, because otherwise a change of the controllers' leader would look as if the groups had disappeared.
      this.#components.logger.debug({ err: error }, "Cannot read the committed offsets for the metrics; keeping the previous values");
    } finally {
      this.#isRefreshing = false;
    }
  }

  /** Adds the positions of the groups in their order, until `collected` has `max` positions. */
  async #collect(groups: readonly pb.ListedGroup[], max: number, collected: Collected): Promise<void> {
    for (let at = 0; at < groups.length && sizeOf(collected) < max; at += FETCHES_AT_ONCE) {
      const fetched = await Promise.all(
        groups.slice(at, at + FETCHES_AT_ONCE).map(async ({ group, type }) => ({
          positions: type === pb.GroupType.SHARE ? [] : await this.#positionsOf(group),
          sharePositions: type === pb.GroupType.SHARE ? await this.#sharePositionsOf(group) : [],
        })),
      );
      for (const { positions, sharePositions } of fetched) {
        const room = max - sizeOf(collected);
        if (room <= 0) return;
        for (const position of positions.slice(0, room)) collected.positions.push(position);
        for (const position of sharePositions.slice(0, room)) collected.sharePositions.push(position);
        collected.groupCount++;
      }
    }
  }

  async #positionsOf(group: string): Promise<GroupPosition[]> {
    const { offsets } = await this.#components.controllerLink.command(
      "fetchOffsets",
      { group, partitions: [], forLag: {} },
      COMMAND_TIMEOUT_MS,
    );
    return offsets.flatMap((each) => {
      if (each.offset >= 0) return this.#position(group, each);
      return each.commitTimeMs < 0 ? [] : this.#position(group, each, each.commitTimeMs);
    });
  }

  async #sharePositionsOf(group: string): Promise<SharePosition[]> {
    const { partitions } = await this.#components.controllerLink.command(
      "describeShareOffsets",
      { group, partitions: [], withBlocks: false },
      COMMAND_TIMEOUT_MS,
    );
    const started = partitions.filter(({ startOffset }) => startOffset >= 0);
    return started.flatMap(({ topicId, partition, startOffset, endOffset, unfinished }) =>
      this.#position(group, { topicId, partition, offset: startOffset }).map((position) => ({
        ...position,
        // The group has received the records below `endOffset`. Left to process are the `unfinished` ones among them, and all from
        // `endOffset` up to the high watermark (`position.end`).
        unfinishedCount: unfinished + Math.max(0, position.end - endOffset),
      })),
    );
  }

  /** Returns a list that holds the position, or an empty list if this broker does not lead the partition. */
  #position(
    group: string,
    { topicId, partition, offset }: Pick<pb.FetchedOffset, "topicId" | "partition" | "offset">,
    beganMs?: number,
  ): GroupPosition[] {
    const { image, nodeId, partitions } = this.#components;
    const id = uuidFromBytes(topicId);
    const topic = image.topic(id);
    const replica = partitions.get(id, partition);
    if (topic === undefined || replica === undefined || topic.partitions[partition]?.leader !== nodeId) return [];
    const next = Math.max(offset, replica.startOffset);
    return [{ group, topic: topic.name, partition: replica, offset, beganMs, next, end: replica.highWatermark, unreadSinceMs: null }];
  }
}
