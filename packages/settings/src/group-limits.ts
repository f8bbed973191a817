import { scaledToMemory } from "./memory-plan.ts";
import type { NodeConfig } from "./node-settings.ts";

/** One setting raises the limits of share groups and of their progress together. */
const PROGRESS_ENTRIES_PER_SHARE_GROUP = 20;

/** The limits on what groups accumulate (docs/reference/limits.md). All but the last apply to the whole cluster. */
export interface GroupLimits {
  readonly consumerGroups: number;
  readonly shareGroups: number;
  /** The members of consumer groups and share groups together. */
  readonly members: number;
  /** The events in the histories of all groups, without the newest event of each. */
  readonly historyEvents: number;
  /** The entries in which the controllers store the progress of share groups. */
  readonly shareProgress: number;
  /** The groups with permanent settings: all settings except those that only the first member of a share group has set. */
  readonly configuredGroups: number;
  /** The deleted share groups that keep the settings of their first member. */
  readonly deletedGroupSettings: number;
  /** The records that share groups have read on one broker and not finished. */
  readonly unfinishedRecords: number;
}

export function groupLimits(config: NodeConfig): GroupLimits {
  const limit = (setting: number, full: number, least: number): number => (setting < 0 ? scaledToMemory(config, full, least) : setting);
  const shareGroups = limit(config.groupShareMaxCount, 10_000, 200);
  return {
    consumerGroups: limit(config.groupMaxCount, 100_000, 2_000),
    shareGroups,
    members: scaledToMemory(config, 100_000, 2_000),
    historyEvents: scaledToMemory(config, 50_000, 1_000),
    shareProgress: PROGRESS_ENTRIES_PER_SHARE_GROUP * shareGroups,
    configuredGroups: scaledToMemory(config, 10_000, 2_000),
    deletedGroupSettings: scaledToMemory(config, 10_000, 200),
    unfinishedRecords: limit(config.groupShareMaxUnfinishedRecords, 1_000_000, 20_000),
  };
}
