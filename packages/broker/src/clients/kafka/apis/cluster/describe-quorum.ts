import { kafka, type pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import { METADATA_TOPIC } from "@ottla/settings";
import { withTimeout } from "../../../../operations/context.ts";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { checkItemCount } from "../limits.ts";
import { noError, ResponseErrors } from "../response-errors.ts";

type Partition = kafka.DescribeQuorumResponse["topics"][number]["partitions"][number];
type Replica = Partition["currentVoters"][number];

/** Limit on the partitions that a request names; only the metadata partition has a quorum. */
const PARTITIONS_MAX = 1000;

export const describeQuorum = defineApi<kafka.DescribeQuorumRequest, kafka.DescribeQuorumResponse>({
  api: kafka.apis.describeQuorum,
  versions: [0, 2],
  handle,
});

async function handle(
  broker: KafkaComponents,
  { version, context, body }: KafkaRequest<kafka.DescribeQuorumRequest>,
): Promise<kafka.DescribeQuorumResponse> {
  checkItemCount("DescribeQuorum", body.topics, ({ partitions }) => partitions, PARTITIONS_MAX);
  const responseErrors = new ResponseErrors(broker, kafka.apis.describeQuorum, version);
  try {
    const quorum = await broker.operations.call("describeQuorum", withTimeout(broker.components, context), {});
    const topics = body.topics.map(({ topicName, partitions }) => ({
      topicName,
      partitions: partitions.map(({ partitionIndex }): Partition => {
        if (topicName === METADATA_TOPIC && partitionIndex === 0) return { ...noError, partitionIndex, ...describe(broker, quorum) };
        const error = new ProtocolError(
          "UNKNOWN_TOPIC_OR_PARTITION",
          `Partition ${partitionIndex} of "${topicName}" has no quorum: the log of the controllers is partition 0 of "${METADATA_TOPIC}"`,
        );
        const noQuorum = { leaderId: -1, leaderEpoch: -1, highWatermark: -1, currentVoters: [], observers: [] };
        return { ...responseErrors.fromError(error), partitionIndex, ...noQuorum };
      }),
    }));
    const nodes = quorum.members
      .filter(({ host }) => host !== "")
      .map(({ nodeId, host, port }) => ({ nodeId, listeners: [{ name: "CONTROLLER", host, port }] }));
    return { ...noError, topics, nodes };
  } catch (error) {
    return { ...responseErrors.fromCaught(error), topics: [], nodes: [] };
  }
}

/**
 * Describes the controllers as the replicas of one partition. Kafka's end offsets and high watermarks are one above the index of the last
 * entry.
 */
function describe({ components }: KafkaComponents, quorum: pb.DescribeQuorumAnswer): Omit<Partition, "partitionIndex" | "errorCode"> {
  const nowMs = components.clock.wallMs();
  const replica = ({ nodeId, directoryId, matchIndex, silentMs }: pb.QuorumMember): Replica => {
    const lastFetchTimestamp = nodeId === quorum.leaderId ? nowMs : silentMs < 0 ? -1 : nowMs - silentMs;
    return {
      replicaId: nodeId,
      ...(directoryId.length === 0 ? {} : { replicaDirectoryId: uuidFromBytes(directoryId) }),
      logEndOffset: matchIndex + 1,
      lastFetchTimestamp,
      lastCaughtUpTimestamp: matchIndex >= quorum.commitIndex ? lastFetchTimestamp : -1,
    };
  };
  return {
    leaderId: quorum.leaderId,
    leaderEpoch: quorum.term,
    highWatermark: quorum.commitIndex + 1,
    currentVoters: quorum.members.filter(({ voter }) => voter).map(replica),
    observers: quorum.members.filter(({ voter }) => !voter).map(replica),
  };
}
