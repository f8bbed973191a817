import { limits as protocolLimits } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { OptionError } from "../../errors.ts";
import { withMaxSilence } from "../call-options.ts";
import type { LagHistory } from "./api.ts";

/** A broker that has just died must not delay the history that the others have. */
const BROKER_SILENCE_MS = 3_000;

/** Asks each broker that keeps the history, and takes the longest of each group, because a broker forgets its own when it restarts. */
export async function fetchLagHistory(
  cluster: Cluster,
  groups: readonly string[],
  sinceMs: number,
  limits: CallLimits,
): Promise<LagHistory[]> {
  if (!Number.isSafeInteger(sinceMs))
    throw new OptionError("sinceMs", `Cannot use sinceMs: ${String(sinceMs)}: it must be a whole number of milliseconds since 1970`);
  const value = { names: [], topicIds: [], allTopics: false, allowAutoCreation: false };
  const { brokers } = await cluster.call("metadata", { case: "metadata", value }, limits);
  const nodes = brokers.map(({ nodeId }) => nodeId).sort((one, other) => one - other);
  const limitsOfBroker = withMaxSilence(limits, BROKER_SILENCE_MS);
  const call = { groups: [...groups], sinceMs };
  const results = await Promise.allSettled(
    nodes
      .slice(0, protocolLimits.lagHistoryBrokers)
      .map((node) => cluster.call("groupLagHistory", { case: "groupLagHistory", value: call }, { ...limitsOfBroker, node, once: true })),
  );
  const answers = results.flatMap((result) => (result.status === "fulfilled" ? [result.value.groups] : []));
  if (answers.length === 0 && results[0]?.status === "rejected") throw results[0].reason;
  return groups.map((group, at) => {
    const [longest] = answers.flatMap((answer) => answer[at] ?? []).sort((one, other) => other.lags.length - one.lags.length);
    return { group, points: longest?.timesMs.map((timeMs, point) => ({ timeMs, lag: longest.lags[point] ?? 0 })) ?? [] };
  });
}
