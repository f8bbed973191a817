import { pushTo } from "@ottla/host";
import { requiredRights } from "@ottla/metadata";
import { kafka, type pb, uuidFromBytes } from "@ottla/protocol";
import { clusterAuthorizationError } from "../../../../access/checks.ts";
import { withTimeout } from "../../../../operations/context.ts";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { ResponseErrors } from "../response-errors.ts";

type Directory = kafka.DescribeLogDirsResponse["results"][number];

export const describeLogDirs = defineApi<kafka.DescribeLogDirsRequest, kafka.DescribeLogDirsResponse>({
  api: kafka.apis.describeLogDirs,
  versions: [1, 5],
  handle,
});

/** The approximate size of a partition in the response. */
const PARTITION_BYTES = 25;

/** Describes the log directory of this broker; every broker has one. */
async function handle(
  broker: KafkaComponents,
  request: KafkaRequest<kafka.DescribeLogDirsRequest>,
): Promise<kafka.DescribeLogDirsResponse> {
  const { version, context, body } = request;
  const { components } = broker;
  const refusal = clusterAuthorizationError(components, context, requiredRights.describeLogDirs);
  if (refusal !== null)
    return { errorCode: new ResponseErrors(broker, kafka.apis.describeLogDirs, version).fromError(refusal).errorCode, results: [] };
  // A large response must wait until memory is reserved for it. For a small one `reserveMemory` returns null.
  const reserved = request.pending.reserveMemory(components.partitions.all().length * PARTITION_BYTES);
  if (reserved !== null) await reserved;
  const wanted = body.topics?.flatMap(({ topic, partitions }) => {
    const topicId = components.image.topicByName(topic)?.idBytes;
    return topicId === undefined ? [] : partitions.filter((partition) => partition >= 0).map((partition) => ({ topicId, partition }));
  });
  try {
    const answer = await broker.operations.call("describeLogDirs", withTimeout(broker.components, context), { partitions: wanted ?? [] });
    // To the operation, an empty list means all partitions. A client that named only unknown partitions must get none.
    const partitions = wanted?.length === 0 ? [] : answer.partitions;
    const { directory: logDir, totalBytes, freeBytes: usableBytes } = answer;
    // Like a cordoned directory of Kafka (KIP-1066), a broker that is being drained gets no new replicas.
    const isCordoned = components.image.brokers.get(components.nodeId)?.draining === true;
    return { results: [{ errorCode: 0, logDir, topics: byTopic(broker, partitions), totalBytes, usableBytes, isCordoned }] };
  } catch (error) {
    const { errorCode } = new ResponseErrors(broker, kafka.apis.describeLogDirs, version).fromCaught(error);
    return { results: [{ errorCode, logDir: components.directory.path, topics: [] }] };
  }
}

/** Groups the partitions by topic name, which it looks up in `image`, the broker's copy of the cluster metadata. */
function byTopic({ components: { image } }: KafkaComponents, partitions: readonly pb.LogDirPartition[]): Directory["topics"] {
  const topics = new Map<string, Directory["topics"][number]["partitions"][number][]>();
  for (const { topicId, partition, sizeBytes, highWatermark, logEndOffset } of partitions) {
    // The topic may have been deleted while its log is still there.
    const name = image.topic(uuidFromBytes(topicId))?.name;
    if (name === undefined) continue;
    const offsetLag = Math.max(0, highWatermark - logEndOffset);
    const entry = { partitionIndex: partition, partitionSize: sizeBytes, offsetLag, isFutureKey: false };
    pushTo(topics, name, entry);
  }
  return [...topics].map(([name, entries]) => ({ name, partitions: entries }));
}
