// What happens when the source has deleted offsets before they were copied.
import { mirrorSettings, uuidFromBytes } from "@ottla/protocol";
import { forEachConcurrently } from "@ottla/runtime";
import { hasMembers } from "../groups.ts";
import { readRange } from "../records/read.ts";
import type { Route } from "../route.ts";
import { readProgress } from "../share-groups/progress.ts";
import { keyOf, type Offsets, partitionsOf, type Side, type Topic } from "../side.ts";
import { MAX_SETTING_LENGTH } from "../topics/make-writable.ts";
import type { MirroredPair } from "../topics/pairs.ts";
import { isRepartitionTopic } from "../topics/repartition.ts";

const FIRST_COPY = "first-copy:";
const CONCURRENCY = 8;

export interface Bounds {
  readonly start: number;
  readonly end: number;
}

/**
 * The setting that records the source's end offsets when a mirror is created. Copying up to these offsets is the "first copy". During the
 * first copy, the source may delete uncopied records without stopping the mirror, as long as no group that reads the topic has moved to the
 * target. A partition whose end is unknown has no first copy.
 */
export function firstCopySettings(topic: Topic, sourceEnds: Offsets): Record<string, string> {
  const ends = partitionsOf(topic).map((each) => sourceEnds.get(keyOf(each)));
  const value = FIRST_COPY + ends.map((end) => (typeof end === "number" ? end : 0)).join();
  return value.length > MAX_SETTING_LENGTH ? {} : { [mirrorSettings.endOffsets]: value };
}

/** Create a new instance for each pass over the partitions, because an instance reads the target's groups only once. */
export class SourceStarts {
  readonly #route: Route;
  #topicsInUse: Promise<ReadonlySet<string>> | null = null;

  constructor(route: Route) {
    this.#route = route;
  }

  /**
   * Decides whether a copy that ends below the source's log start offset may skip the deleted offsets. It may do so in a repartition topic,
   * if the copy never had records, or during the first copy (see `firstCopySettings`).
   * @returns which of these cases applies; null if the copy must stop
   */
  async whyMayContinue(pair: MirroredPair, partition: number, copy: Bounds): Promise<"repartition" | "empty" | "first copy" | null> {
    const { source, target } = this.#route;
    if (await isRepartitionTopic(source, pair.source)) return "repartition";
    if (await neverHadRecords(target, pair.target, partition, copy)) return "empty";
    if (copy.end >= firstCopyEnd(pair.target, partition)) return null;
    this.#topicsInUse ??= topicsOfMovedGroups(target);
    return (await this.#topicsInUse).has(pair.target.id) ? null : "first copy";
  }
}

function firstCopyEnd({ settings }: Topic, partition: number): number {
  const text = settings.get(mirrorSettings.endOffsets) ?? "";
  return text.startsWith(FIRST_COPY) ? Number(text.slice(FIRST_COPY.length).split(",")[partition]) || 0 : 0;
}

async function neverHadRecords(target: Side, topic: Topic, partition: number, { start, end }: Bounds): Promise<boolean> {
  if (start > 0) return false;
  for await (const { hasRecords, header } of readRange(target, { topic, partition, from: 0, until: end, maxBytes: 1 }))
    if (hasRecords && header.baseOffset < end) return false;
  return true;
}

/** The ids of the topics that are read by a group that has moved to the target. */
async function topicsOfMovedGroups(target: Side): Promise<Set<string>> {
  const ids = new Set<string>();
  await forEachConcurrently(await target.admin.listGroups(target.limits), CONCURRENCY, async (listing) => {
    const own =
      listing.type === "share"
        ? (await readProgress(target, listing.group, ({ stored }) => stored?.own === true)).partitions.values()
        : [...(await target.groupOffsets(listing.group)).values()].filter(({ copied }) => !copied || hasMembers(listing));
    for (const { topicId } of own) ids.add(uuidFromBytes(topicId));
  });
  return ids;
}
