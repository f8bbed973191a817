import { mirrorSettings } from "@ottla/protocol";
import { splitBySize } from "@ottla/runtime";
import type { Side } from "../side.ts";

/** The longest value that we store in a topic setting. Older versions of DescribeConfigs cannot carry a longer value. */
export const MAX_SETTING_LENGTH = 32_767;
const TOPICS_PER_REQUEST = 100;

export interface End {
  readonly topic: string;
  /** The offset at which the copy of each partition ends; null if any of these offsets is unknown. */
  readonly offsets: readonly number[] | null;
  readonly syncedMs: number;
}

export function canRecord({ offsets }: Pick<End, "offsets">): boolean {
  return offsets !== null && offsets.join().length <= MAX_SETTING_LENGTH;
}

export async function makeWritable({ admin, limits }: Side, ends: readonly End[]): Promise<void> {
  const changes = ends.map((end) => {
    const set = {
      [mirrorSettings.source]: null,
      [mirrorSettings.error]: null,
      [mirrorSettings.syncedMs]: String(Math.floor(end.syncedMs)),
      [mirrorSettings.endOffsets]: canRecord(end) ? String(end.offsets) : null,
    };
    return { resource: { topic: end.topic }, set };
  });
  for (const some of splitBySize(changes, TOPICS_PER_REQUEST, () => 1)) await admin.alterConfigs(some, limits);
}
