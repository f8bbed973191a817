import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { requestFromLeaders } from "../../connection/leader-requests.ts";
import { OptionError } from "../../errors.ts";
import { requireExtensions } from "../require-extensions.ts";
import { requireResponses } from "../results.ts";
import { resolvedTopic, withTopics } from "../topics/resolve.ts";
import type { TransactionResolution } from "./api.ts";

const ACTION = "resolve the transaction in";
const OUTCOMES: readonly string[] = ["commit", "abort"];

export async function resolveTransaction(cluster: Cluster, resolution: TransactionResolution, limits: CallLimits): Promise<void> {
  const { topic: name, partition, firstOffset, outcome } = resolution;
  // A misspelled outcome must not count as an abort.
  if (!OUTCOMES.includes(outcome))
    throw new OptionError("outcome", `Cannot use outcome: ${JSON.stringify(outcome)}: it must be "commit" or "abort"`);
  if (!Number.isSafeInteger(firstOffset) || firstOffset < 0)
    throw new OptionError("firstOffset", `Cannot use firstOffset: ${String(firstOffset)}: it must be a whole number of at least 0`);
  await requireExtensions(cluster, "resolveTransaction", limits);
  await withTopics(cluster, ACTION, [resolution], limits, async (topics) => {
    const topic = resolvedTopic(topics, name);
    const value = { topicId: topic.idBytes, partition, firstOffset, commit: outcome === "commit" };
    const answers = await requestFromLeaders(
      cluster,
      [{ topic, partition }],
      async (_, attemptLimits) => {
        await cluster.call("resolveTransaction", { case: "resolveTransaction", value }, attemptLimits);
        return [{ topicId: topic.idBytes, partition, errorCode: 0, errorMessage: "", leader: undefined }];
      },
      limits,
    );
    requireResponses(ACTION, answers, () => `${name}-${partition}`);
  });
}
