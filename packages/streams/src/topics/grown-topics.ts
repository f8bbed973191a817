import { type Admin, ProtocolError } from "@ottla/client";
import { type Clock, delay } from "@ottla/host";
import { ChangedTopicError } from "../errors.ts";
import type { TopicLayout } from "./layout.ts";

const CHECK_MS = 5_000;

/** The input topics that may get more partitions, because no state belongs to a partition of theirs. */
export function growableTopics({ inputs }: Pick<TopicLayout, "inputs">): string[] {
  return [...inputs].flatMap(([topic, { stage, isInternal }]) => (isInternal || stage.stores.length > 0 ? [] : topic));
}

/** @throws ChangedTopicError if one of these input topics has more partitions than the layout says */
export async function checkNotGrown(admin: Admin, layout: TopicLayout, topics: readonly string[], signal: AbortSignal): Promise<void> {
  if (topics.length === 0) return;
  for (const { name, partitions } of await admin.describeTopics(topics, { signal }))
    if (partitions.length > (layout.inputs.get(name)?.partitions ?? Infinity)) throw new ChangedTopicError(name, "has got more partitions");
}

/**
 * Looks for added partitions at intervals. A process that is assigned none of them would otherwise never wait for their stream time.
 * @throws ChangedTopicError; the reason of the signal
 */
export async function watchForGrowth(admin: Admin, clock: Clock, layout: TopicLayout, signal: AbortSignal): Promise<never> {
  for (;;) {
    await delay(clock, CHECK_MS, signal);
    try {
      await checkNotGrown(admin, layout, growableTopics(layout), signal);
    } catch (error) {
      // The consumer reports deleted topics and an unreachable cluster.
      if (!(error instanceof ProtocolError)) throw error;
    }
  }
}
