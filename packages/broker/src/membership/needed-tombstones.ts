import type { Logger } from "@ottla/host";
import { ProtocolError, uuidToBytes } from "@ottla/protocol";
import type { Partition } from "../partition/partition.ts";
import type { ControllerLink } from "./link.ts";

const TIMEOUT_MS = 5_000;

/**
 * Asks the controllers from which offset consumer groups still need the tombstones: a group that missed one would keep the deleted key for
 * ever. Every replica asks, because it may become the leader. Never rejects.
 */
export async function neededTombstonesFrom(
  { controllerLink, logger }: { readonly controllerLink: Pick<ControllerLink, "command" | "contact">; readonly logger: Logger },
  { settings, topicId, topicName: topic, index: partition }: Partition,
  signal: AbortSignal,
): Promise<number> {
  if (!settings.hasDefaultDeleteRetention) return Infinity;
  try {
    controllerLink.contact.throwIfLost();
    const { offset } = await controllerLink.command("readLeastOffset", { topicId: uuidToBytes(topicId), partition }, TIMEOUT_MS, {
      signal,
    });
    return offset ?? Infinity;
  } catch (error) {
    // The active controller has yet to be upgraded, which an operator may put off for weeks.
    if (error instanceof ProtocolError && error.error === "UNSUPPORTED_VERSION") return Infinity;
    logger.debug({ topic, partition, err: error }, "Cannot read the committed offsets; this compaction keeps all tombstones");
    return 0;
  }
}
