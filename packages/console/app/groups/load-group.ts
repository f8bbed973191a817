import { defaultDeadLetterTopic, type GroupVerdict } from "@ottla/protocol";
import { type AdminResult, callAdmin, noneIfRefused } from "../api.ts";
import type { Target } from "../target.ts";
import { rememberLag } from "./lag-points.ts";
import { totalLag } from "./lags.ts";
import { loadVerdict } from "./load-verdict.ts";

/** The age of a partition's oldest unread record costs the broker a read, so it is left out if more partitions than this have lag. */
const READS_MAX = 200;

type Lags = AdminResult<"groupLag">;

export interface GroupData {
  readonly described: AdminResult<"describeGroups">[number];
  /** Empty for a share group. */
  readonly lags: Lags;
  readonly verdict: GroupVerdict;
  /** Empty for a consumer group, and on Kafka. */
  readonly jobs: AdminResult<"shareProgress">;
}

/** Loads what a group's page shows. */
export async function loadGroup(group: string, kind: Target["kind"], before: GroupData | undefined): Promise<GroupData> {
  const [described] = await callAdmin("describeGroups", [group]);
  if (described === undefined) throw new Error(`There is no group ${group}`);
  const isShare = described.type === "share";
  const jobs = isShare && kind === "ottla" ? await callAdmin("shareProgress", group) : [];
  const lags = isShare ? [] : await loadPartitionLags(group, before?.lags);
  rememberLag(group, totalLag(isShare ? jobs.map(({ left }) => ({ lag: left })) : lags));
  // The verdict needs to know of a dead-letter topic only if a leader does not report its count of dead jobs.
  const topics = jobs.some(({ givenUp }) => givenUp === null) ? await callAdmin("listTopics").catch(noneIfRefused) : [];
  const hasDeadLetterTopic = topics.some((topic) => topic === defaultDeadLetterTopic(group));
  const verdict = await loadVerdict({ described, lags, jobs, hasDeadLetterTopic, hasExtensions: kind === "ottla" });
  return { described, lags, jobs, verdict };
}

async function loadPartitionLags(group: string, before: Lags | undefined): Promise<Lags> {
  const known = before ?? (await callAdmin("groupLag", group, { ages: false }));
  const ages = known.filter(({ lag }) => (lag ?? 0) > 0).length <= READS_MAX;
  return before === undefined && !ages ? known : callAdmin("groupLag", group, { ages });
}
