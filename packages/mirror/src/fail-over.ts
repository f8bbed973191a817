// `ottla mirror finish --accept-loss`: makes mirrors writable even if they lack records of the source.
import { mirrorSettings, ProtocolError } from "@ottla/protocol";
import { topicStatuses } from "./assess.ts";
import { MirrorError } from "./errors.ts";
import type { Route } from "./route.ts";
import { cutCopiedProgress } from "./share-groups/copy.ts";
import { keyOf, partitionsOf, type Side, type Topic } from "./side.ts";
import { type End, makeWritable } from "./topics/make-writable.ts";
import { findPairs, isMirror, syncedMs } from "./topics/pairs.ts";

/**
 * Fails over while the source still responds. It throws if an included topic is still being copied, or its state is unknown, because an
 * ordinary finish may still move that topic without a loss.
 */
export async function failOverStopped(route: Route): Promise<string[]> {
  const pairs = await findPairs(route);
  const statuses = await topicStatuses(route, pairs);
  const working = statuses.find(({ state }) => state === "copying" || state === "unknown");
  if (working !== undefined)
    throw new MirrorError(
      "TOPIC_NOT_STOPPED",
      `The source answers, and topic "${working.topic}" has not stopped. Name the stopped topics with --topics, or leave out --from to fail over without the source`,
    );
  // A running mirror records in a topic's settings why the topic has stopped, and `failOver` reads that setting. If no mirror has run since
  // the topic stopped, we record the reason here.
  for (const [at, { topic, problem }] of statuses.entries())
    if (pairs[at]?.state === "copying") await route.target.setTopic(topic, { [mirrorSettings.error]: problem });
  return failOver(route.target, route.includes, route.source.clusterId);
}

/** Makes the included mirrors writable as they are, without asking the source.
 * @returns their names */
export async function failOver(target: Side, includes: Route["includes"], sourceId?: string): Promise<string[]> {
  const mirrors: Topic[] = [];
  for (const topic of (await target.topics(includes)).values()) {
    if (topic instanceof ProtocolError) throw topic;
    if (isMirror(topic) && (sourceId ?? sourceOf(topic)) === sourceOf(topic)) mirrors.push(topic);
  }
  const examples = new Map(mirrors.map((topic) => [sourceOf(topic), `"${topic.name}"`]));
  if (examples.size > 1)
    throw new MirrorError(
      "WRONG_CLUSTER",
      `The topics ${[...examples.values()].join(" and ")} mirror different clusters: name those of one with --topics`,
    );
  const listed = await target.offsets(mirrors.flatMap(partitionsOf), "end");
  const ends = mirrors.map((topic): End => {
    const offsets = partitionsOf(topic).map((each) => listed.get(keyOf(each)));
    // If a topic has stopped with an error, we do not know up to which offsets it agrees with its source, so no end offsets are recorded.
    const isKnown = offsets.every((offset) => typeof offset === "number") && !topic.settings.get(mirrorSettings.error);
    return { topic: topic.name, offsets: isKnown ? offsets : null, syncedMs: syncedMs(topic) };
  });
  await cutCopiedProgress(target, listed);
  await makeWritable(target, ends);
  return mirrors.map(({ name }) => name);
}

function sourceOf({ settings }: Topic): string {
  return settings.get(mirrorSettings.source)?.replace(/^[^@]*@/, "") ?? "";
}
