import type { Logger } from "@ottla/host";
import { pb } from "@ottla/protocol";
import { groupLimits, metadataLimits, type NodeConfig } from "@ottla/settings";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";
import { consumerGroupCount } from "./limits.ts";
import { unusedOffsets } from "./offset-retention.ts";
import { removeOffsets } from "./write-offsets.ts";

/** Removal begins at this share of a limit. It is below the share at which an operator is warned, so dead groups cause no warning. */
const START_SHARE = 0.75;
/** A search visits every offset, so the removal goes down to this share and is then not needed for a while. */
const TARGET_SHARE = 0.7;
const MAX_ABANDONED_PER_ENTRY = 1000;
const MAX_OFFSETS_PER_ENTRY = 3000;
/** After a search that has found too few unused groups, the next one waits 1 ms per this many offsets and groups: 10 s for a million. */
const ITEMS_PER_PAUSE_MS = 100;
const LOGGED_GROUPS = 20;

interface Candidate {
  readonly group: string;
  readonly lastUsedMs: number;
  readonly offsets: readonly pb.OffsetRecord[];
  /** Whether removing these offsets leaves the group with nothing. */
  readonly isWhole: boolean;
}

/** A request that needs room. Its own group is never removed. */
interface Need {
  readonly group: string;
  readonly newOffsets: number;
}

/**
 * Makes room near the limits of offsets, their metadata and consumer groups. It removes offsets that are past their retention time, first
 * those of the group that has been unused longest. Only the active controller decides this; the others replay plain removals.
 */
export class UnusedGroups {
  readonly #config: NodeConfig;
  readonly #logger: Logger;
  /** The wall time of the last search that ran out of unused groups. */
  #exhaustedAtMs = Number.NEGATIVE_INFINITY;

  constructor(config: NodeConfig, logger: Logger) {
    this.#config = config;
    this.#logger = logger;
  }

  /** Whether a limit is near, and a search may find something to remove. */
  isDue(state: State, nowMs: number): boolean {
    return !this.#isPausing(state, nowMs) && Math.max(...Object.values(this.#shares(state, 0))) >= START_SHARE;
  }

  /** Removes as much as fits one entry of the log. */
  makeRoom(entry: PendingEntry, need?: Need): void {
    const { state, decidedAtMs } = entry;
    if (this.#isPausing(state, decidedAtMs)) return;
    const shares = () => this.#shares(state, need?.newOffsets ?? 0);
    const hasRoom = (): boolean => Math.max(...Object.values(shares())) <= TARGET_SHARE;
    // A group without offsets loses nothing, so those go first.
    if ((shares().groups > TARGET_SHARE && removeAbandonedGroups(entry)) || hasRoom()) return;
    const removed: string[] = [];
    let offsetCount = 0;
    for (const candidate of this.#longestUnusedFirst(entry, need?.group)) {
      if (hasRoom() || offsetCount >= MAX_OFFSETS_PER_ENTRY) break;
      const { group, offsets, isWhole } = candidate;
      const share = shares();
      const helps =
        share.offsets > TARGET_SHARE ||
        (share.groups > TARGET_SHARE && isWhole) ||
        (share.metadata > TARGET_SHARE && offsets.some(({ metadata }) => metadata !== ""));
      if (!helps) continue;
      const some = offsets.slice(0, MAX_OFFSETS_PER_ENTRY);
      removeOffsets(entry, some);
      if (isWhole && state.groups.get(group) && !state.offsets.ofGroup(group)) entry.write({ case: "removeGroup", value: { group } });
      removed.push(group);
      offsetCount += some.length;
    }
    if (!hasRoom() && offsetCount < MAX_OFFSETS_PER_ENTRY) this.#exhaustedAtMs = decidedAtMs;
    if (removed.length === 0) return;
    this.#logger.info(
      // The groups that were used last are those that somebody may miss.
      { groups: removed.slice(-LOGGED_GROUPS), groupCount: removed.length, offsetCount },
      "Removing the committed offsets that have been unused longest, because the cluster is near offsets.max.count or group.max.count; raise those settings to keep such offsets longer",
    );
  }

  #isPausing({ offsets, groups }: State, nowMs: number): boolean {
    // The wall clock may have been set back.
    return Math.abs(nowMs - this.#exhaustedAtMs) < Math.floor((offsets.count + groups.consumerGroupCount) / ITEMS_PER_PAUSE_MS);
  }

  /** How full each limit is, from 0 to 1. */
  #shares(state: State, newOffsets: number): Record<"offsets" | "metadata" | "groups", number> {
    return {
      offsets: (state.offsets.count + newOffsets) / this.#config.offsetsMaxCount,
      metadata: state.offsets.metadataBytes / metadataLimits(this.#config).offsetMetadataBytes,
      groups: consumerGroupCount(state) / groupLimits(this.#config).consumerGroups,
    };
  }

  #longestUnusedFirst(entry: PendingEntry, spared: string | undefined): Candidate[] {
    const { state, decidedAtMs } = entry;
    const committing = new Set(Array.from(state.pendingOffsets.all(), ({ offset }) => offset.group));
    const candidates: Candidate[] = [];
    for (const [group, all] of state.offsets.groups()) {
      const offsets = group === spared || committing.has(group) ? [] : unusedOffsets({ entry, config: this.#config }, group);
      if (offsets.length === 0) continue;
      const known = state.groups.get(group);
      const hasMembers = known !== undefined && known.members.size > 0;
      let lastUsedMs = hasMembers ? decidedAtMs : (known?.record.changedMs ?? 0);
      let count = 0;
      for (const { commitTimeMs } of all) {
        lastUsedMs = Math.max(lastUsedMs, commitTimeMs);
        count++;
      }
      candidates.push({ group, lastUsedMs, offsets, isWhole: !hasMembers && count === offsets.length });
    }
    return candidates.sort((one, other) => one.lastUsedMs - other.lastUsedMs);
  }
}

/** Removes groups that have neither members nor offsets, as many as fit one entry of the log.
 * @returns whether more may be left to remove */
export function removeAbandonedGroups(entry: PendingEntry): boolean {
  const abandoned: string[] = [];
  for (const { record, members } of entry.state.groups.all()) {
    // The state does not show whether a share group is still in use, so a share group stays until it is deleted explicitly.
    if (record.type === pb.GroupType.SHARE || members.size > 0 || entry.state.offsets.ofGroup(record.group)) continue;
    if (abandoned.push(record.group) === MAX_ABANDONED_PER_ENTRY) break;
  }
  for (const group of abandoned) entry.write({ case: "removeGroup", value: { group } });
  return abandoned.length === MAX_ABANDONED_PER_ENTRY;
}
