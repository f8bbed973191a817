import { type PartitionRequest, requestFromLeaders } from "@ottla/client/internal";
import { type pb, ProtocolError } from "@ottla/protocol";
import { splitBySize } from "@ottla/runtime";
import { keyOf, type Offsets, type Side } from "../side.ts";

/**
 * A partition that cannot be written delays the other partitions of the same fetch by this long. That happens only once, because the failed
 * partition is then left out of fetches until it has been located again (see locate.ts).
 */
const TIMEOUT_MS = 6_000;
/** How long the target may be silent during an import. Sending the batches may take longer, as long as the bytes keep flowing. */
const SILENCE_MS = 5_000;
const PARTITION_OVERHEAD_BYTES = 64;

export interface ImportRequest extends PartitionRequest {
  readonly expectedEndOffset: number;
  readonly batches: Uint8Array;
}

/**
 * Appends batches to partitions of the target, at the offsets that they have in the source. Nothing is appended to a partition that does
 * not end at `expectedEndOffset`. A request without batches only asks for the end offset.
 * @param transferMs how long the batches may take to reach a target that does not confirm bytes while they arrive
 * @returns the committed end offsets
 */
export async function importBatches({ cluster, limits }: Side, requests: readonly ImportRequest[], transferMs = 0): Promise<Offsets> {
  const responses = await requestFromLeaders(
    cluster,
    requests,
    async (some, { node = -1, signal }) => {
      const connection = cluster.connection(node);
      if (connection === undefined) throw new ProtocolError("LEADER_NOT_AVAILABLE", "the partition has no reachable leader");
      // We use the connection directly, because `cluster.call` cannot pass on `transferMs`.
      const attempt = { timeoutMs: SILENCE_MS, transferMs, signal };
      const all = some.map(({ topic, partition, expectedEndOffset, batches }) => ({
        topicId: topic.idBytes,
        partition,
        expectedEndOffset,
        batches,
      }));
      const imported: pb.ImportedPartition[] = [];
      for (const partitions of splitBySize(all, cluster.maxRequestBytes, ({ batches }) => batches.length + PARTITION_OVERHEAD_BYTES))
        imported.push(
          ...(await connection.transport.call("importBatches", { case: "importBatches", value: { partitions } }, attempt)).partitions,
        );
      return imported;
    },
    { ...limits, timeoutMs: TIMEOUT_MS },
  );
  return new Map(Array.from(responses, ([request, found]) => [keyOf(request), found instanceof ProtocolError ? found : found.endOffset]));
}

/** @throws ProtocolError unless one request can carry the batches */
export function requireImportable({ cluster }: Side, batches: Uint8Array): void {
  if (batches.length + PARTITION_OVERHEAD_BYTES > cluster.maxRequestBytes)
    throw new ProtocolError(
      "MESSAGE_TOO_LARGE",
      `a batch has ${batches.length} bytes, and the target accepts ${cluster.maxRequestBytes}; raise its grpc.max.message.bytes, and restart the mirror`,
    );
}
