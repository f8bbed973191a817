import { kafka } from "@ottla/protocol";
import { pushTo } from "@ottla/runtime";
import type { Assignment, ISerializer, MemberAssignment, MemberMetadata, PartitionAssigner } from "../api/consumer.ts";

const NO_BYTES = Buffer.alloc(0);

/** The consumer protocol. Assigners put their own version first, but always use the fields of version 0. */
export const AssignerProtocol: { MemberMetadata: ISerializer<MemberMetadata>; MemberAssignment: ISerializer<MemberAssignment> } = {
  MemberMetadata: {
    encode: ({ version, topics, userData = NO_BYTES }) =>
      withVersion(
        version,
        kafka.encodeSubscription({ topics, userData: bytesOf(userData), ownedPartitions: [], generationId: -1, rackId: null }, 0),
      ),
    decode(bytes) {
      const fields = kafka.decodeSubscription(withVersion(0, bytes));
      return fields && { version: bytes.readInt16BE(), topics: [...fields.topics], userData: bytesOf(fields.userData) };
    },
  },
  MemberAssignment: {
    encode({ version, assignment, userData = NO_BYTES }) {
      const topics = Object.entries(assignment).map(([name, partitions]) => ({ name, partitions: partitions.map(Number) }));
      return withVersion(version, kafka.encodeAssignment(topics, bytesOf(userData)));
    },
    decode(bytes) {
      const fields = kafka.decodeAssignment(withVersion(0, bytes));
      if (fields === null) return null;
      const assignment = Object.fromEntries(fields.assignedPartitions.map(({ name, partitions }) => [name, [...partitions]]));
      return { version: bytes.readInt16BE(), assignment, userData: bytesOf(fields.userData) };
    },
  },
};

function withVersion(version: number, bytes: Uint8Array): Buffer {
  const copy = Buffer.from(bytes);
  if (copy.length >= 2) copy.writeInt16BE(version);
  return copy;
}

function bytesOf(userData: Uint8Array | string | null): Buffer {
  return Buffer.from(userData ?? "");
}

/** For programs that build on it or list it beside their own. Alone it is replaced by the client's, which knows each member's topics. */
const roundRobin: PartitionAssigner = ({ cluster }) => ({
  name: "RoundRobinAssigner",
  version: 0,
  protocol({ topics }) {
    return { name: this.name, metadata: AssignerProtocol.MemberMetadata.encode({ version: this.version, topics, userData: NO_BYTES }) };
  },
  async assign({ members, topics }) {
    const all = topics.flatMap((topic) =>
      cluster.findTopicPartitionMetadata(topic).map(({ partitionId }) => ({ topic, partition: partitionId })),
    );
    const ids = members.map(({ memberId }) => memberId).sort();
    return ids.slice(0, all.length).map((memberId, place) => {
      const assignment = toAssignment(all.filter((_, at) => at % ids.length === place));
      return {
        memberId,
        memberAssignment: AssignerProtocol.MemberAssignment.encode({ version: this.version, assignment, userData: NO_BYTES }),
      };
    });
  },
});

export const PartitionAssigners: { roundRobin: PartitionAssigner } = { roundRobin };

export function toAssignment(partitions: readonly { topic: string; partition: number }[]): Assignment {
  const byTopic = new Map<string, number[]>();
  for (const { topic, partition } of partitions) pushTo(byTopic, topic, partition);
  return Object.fromEntries(byTopic);
}
