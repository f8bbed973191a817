import type { pb } from "@ottla/protocol";

/** The new leader that an error response names (KIP-951), if it names one. */
export function leaderHint({ leaderId, leaderEpoch }: { leaderId: number; leaderEpoch: number }): pb.LeaderHint | undefined {
  return leaderId < 0 || leaderEpoch < 0 ? undefined : { nodeId: leaderId, leaderEpoch };
}
