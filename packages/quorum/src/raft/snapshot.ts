import type { Core } from "./core.ts";
import { startProbing } from "./progress.ts";
import { replicate } from "./sending.ts";
import type { LogPosition, NodeId } from "./types.ts";

/**
 * Whether to install a snapshot that ends at `last`: only if it goes beyond this node's commit index. An older snapshot could replace
 * entries that this node has acknowledged.
 */
export function needsSnapshot({ role, commitIndex }: Core, last: LogPosition): boolean {
  return role !== "leader" && last.index > commitIndex;
}

/** Called when the transfer of a snapshot has ended, whether it succeeded or not. The leader then asks the follower what it has. */
export function onSnapshotEnded(core: Core, peer: NodeId): void {
  const progress = core.leadership?.followers.get(peer);
  if (progress?.state !== "snapshot") return;
  startProbing(core, progress, core.entries.firstSendableIndex);
  replicate(core, progress);
}
