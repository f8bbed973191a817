import { abortable } from "@ottla/host";
import { errorName, pb, ProtocolError, uuidToBytes } from "@ottla/protocol";
import type { ControllerLink } from "../membership/link.ts";
import type { Replica } from "../partition/replica.ts";

/** Commits a change of one remote log that involves no upload.
 * @throws ProtocolError of the controllers, or the signal's reason */
export async function changeRemoteLog(
  link: Pick<ControllerLink, "command">,
  { topicId, index }: Replica,
  change: Pick<pb.RemoteLogChange, "leaderEpoch"> & Partial<Pick<pb.RemoteLogChange, "startOffset" | "tiered" | "damage">>,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<void> {
  const changes = [pb.RemoteLogChange.create({ topicId: uuidToBytes(topicId), partition: index, ...change })];
  const command = { storeId: "", generation: 0, uploadedBytes: 0, changes };
  const { outcomes } = await abortable(link.command("changeRemoteLogs", command, timeoutMs), signal);
  for (const { errorCode, errorMessage } of outcomes) if (errorCode !== 0) throw new ProtocolError(errorName(errorCode), errorMessage);
}
