import { pushTo } from "@ottla/host";
import { requiredRights } from "@ottla/metadata";
import { type ErrorName, kafka, type pb, type Uuid, uuidFromBytes } from "@ottla/protocol";
import type { RequestContext } from "../../../../operations/context.ts";
import { requireRight } from "../../../../access/checks.ts";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { countErrorAndGetCode, duplicates } from "../response-errors.ts";
import { checkItemCount } from "../limits.ts";
import { PartitionSet } from "../partition-set.ts";
import { groupContext, groupErrorName, memberOf } from "./group-errors.ts";
import { EARLIEST } from "./offset-commit.ts";
import { findTopic, topicAuthorizationError, unknownTopicError } from "./find-topic.ts";
import { NO_TOPIC_ID } from "../topic-names.ts";

/** The first versions of OffsetFetch that can name several groups, and that have an error code for a whole group. */
const FIRST_WITH_SEVERAL_GROUPS = 8;
const FIRST_WITH_GROUP_ERROR = 2;

type RequestedGroup = Pick<kafka.OffsetFetchRequest["groups"][number], "groupId" | "topics"> &
  Partial<Pick<kafka.OffsetFetchRequest["groups"][number], "memberId" | "memberEpoch">>;
type Partition = NonNullable<kafka.OffsetFetchResponse["topics"]>[number]["partitions"][number];

/** The committed offsets of one group, or the error. */
interface GroupOffsets {
  readonly topics: readonly { readonly name: string; readonly topicId: Uuid; readonly partitions: readonly Partition[] }[];
  readonly errorCode: number;
}

/**
 * Handles OffsetFetch by asking the controllers, which store the committed offsets. Version 0, which reads offsets from ZooKeeper, is not
 * supported.
 */
export const offsetFetch = defineApi<kafka.OffsetFetchRequest, kafka.OffsetFetchResponse>({
  api: kafka.apis.offsetFetch,
  versions: [1, 10],
  handle,
});

async function handle(broker: KafkaComponents, request: KafkaRequest<kafka.OffsetFetchRequest>): Promise<kafka.OffsetFetchResponse> {
  const { version, body } = request;
  const groups: readonly RequestedGroup[] =
    version >= FIRST_WITH_SEVERAL_GROUPS ? body.groups : [{ groupId: body.groupId, topics: topicsOfSingleGroup(body) }];
  const named = groups.flatMap(({ topics }) => (topics === null || topics.length === 0 ? [UNNAMED_TOPIC] : topics));
  checkItemCount("OffsetFetch", named, ({ partitionIndexes }) => partitionIndexes);
  const answers = new OffsetFetchAnswers(broker, groupContext(broker.components, request.context), version, body.requireStable);
  // A group may have very many offsets. A group that is named more than once is refused, because otherwise a small request could cause a
  // response of gigabytes.
  const repeated = duplicates(groups.map(({ groupId }) => groupId));
  const found: (GroupOffsets & { readonly groupId: string })[] = [];
  for (const group of groups) {
    const answer = repeated.has(group.groupId) ? answers.failed(group, "INVALID_REQUEST") : await answers.fetch(group);
    found.push({ groupId: group.groupId, ...answer });
  }
  const [only] = found;
  return version >= FIRST_WITH_SEVERAL_GROUPS || only === undefined
    ? { groups: found }
    : { topics: only.topics, errorCode: only.errorCode };
}

/** A group without a list of topics counts as this one topic against the limit on items. */
const UNNAMED_TOPIC = { name: "", topicId: NO_TOPIC_ID, partitionIndexes: [] };

function topicsOfSingleGroup({ topics }: kafka.OffsetFetchRequest): RequestedGroup["topics"] {
  return topics === null ? null : topics.map(({ name, partitionIndexes }) => ({ name, partitionIndexes, topicId: NO_TOPIC_ID }));
}

/** Looks up the committed offsets for the groups of one request. */
class OffsetFetchAnswers {
  readonly #broker: KafkaComponents;
  readonly #context: RequestContext;
  readonly #version: number;
  /** Whether to answer with an error for an offset that an open transaction may replace. */
  readonly #onlyStable: boolean;

  constructor(broker: KafkaComponents, context: RequestContext, version: number, onlyStable: boolean) {
    this.#onlyStable = onlyStable;
    this.#broker = broker;
    this.#context = context;
    this.#version = version;
  }

  async fetch(group: RequestedGroup): Promise<GroupOffsets> {
    try {
      requireRight(this.#broker.components, this.#context, requiredRights.fetchOffsets, "group", group.groupId);
      if (group.topics === null) return { topics: await this.#allOffsets(group), errorCode: 0 };
      return { topics: await this.#requestedOffsets(group, group.topics), errorCode: 0 };
    } catch (error) {
      return this.failed(group, groupErrorName(error));
    }
  }

  /**
   * The response for a group whose request has failed. The oldest versions have no field for that, so the error is repeated for each
   * partition.
   */
  failed({ topics }: RequestedGroup, error: ErrorName): GroupOffsets {
    const errorCode = this.#code(error);
    if (this.#version >= FIRST_WITH_GROUP_ERROR) return { topics: [], errorCode };
    return {
      topics: (topics ?? []).map(({ name, topicId, partitionIndexes }) => ({
        name,
        topicId,
        partitions: partitionIndexes.map((entry) => noOffset(entry, errorCode)),
      })),
      errorCode,
    };
  }

  /** All committed offsets of the group, except those of topics that are missing from this broker's metadata. */
  async #allOffsets(group: RequestedGroup): Promise<GroupOffsets["topics"]> {
    const { operations, components } = this.#broker;
    const call = { group: group.groupId, partitions: [], member: memberOfRequest(group) };
    const { offsets } = await operations.call("fetchOffsets", this.#context, call);
    const byTopic = new Map<Uuid, Partition[]>();
    for (const offset of offsets) pushTo(byTopic, uuidFromBytes(offset.topicId), this.#committed(offset));
    return [...byTopic].flatMap(([topicId, partitions]) => {
      const name = components.image.topic(topicId)?.name;
      return name === undefined ? [] : [{ name, topicId, partitions }];
    });
  }

  /** One entry for each partition in the request, committed or not: clients hang or crash when one is missing. */
  async #requestedOffsets(group: RequestedGroup, topics: NonNullable<RequestedGroup["topics"]>): Promise<GroupOffsets["topics"]> {
    const { operations, components } = this.#broker;
    const toFetch: pb.TopicPartition[] = [];
    const seen = new PartitionSet();
    // A number is a placeholder for an offset to look up: it is the index in `toFetch`, and in the response of the controllers.
    const answers = topics.map((named) => {
      const topic = findTopic(components, "OffsetFetch", this.#version, named);
      const refusal = topicAuthorizationError(components, this.#context, requiredRights.fetchOffsets, topic, named);
      // Only an unknown topic id is an error. An unknown name or partition is answered as "nothing committed".
      const unknown = topic === undefined && unknownTopicError("OffsetFetch", this.#version, topic) === "UNKNOWN_TOPIC_ID";
      const partitions = named.partitionIndexes.map((partition): Partition | number => {
        if (refusal !== null) return noOffset(partition, this.#code(refusal.error));
        if (unknown) return noOffset(partition, this.#code("UNKNOWN_TOPIC_ID"));
        if (topic?.partitions[partition] === undefined) return noOffset(partition);
        if (!seen.add(topic.name, partition)) return noOffset(partition, this.#code("INVALID_REQUEST"));
        return toFetch.push({ topicId: topic.idBytes, partition }) - 1;
      });
      return { name: named.name, topicId: named.topicId, partitions };
    });
    // To the controllers, an empty list means all offsets of the group, so they are not called with one.
    const call = { group: group.groupId, partitions: toFetch, member: memberOfRequest(group) };
    const { offsets } = toFetch.length === 0 ? { offsets: [] } : await operations.call("fetchOffsets", this.#context, call);
    const found = (at: number): Partition => this.#committed(offsets[at] as pb.FetchedOffset);
    return answers.map(({ partitions, ...topic }) => ({
      ...topic,
      partitions: partitions.map((entry) => (typeof entry === "number" ? found(entry) : entry)),
    }));
  }

  /** Converts an offset from the controllers into an entry of the response. */
  #committed({ partition, offset, leaderEpoch, metadata, pending }: pb.FetchedOffset): Partition {
    if (pending && this.#onlyStable) return noOffset(partition, this.#code("UNSTABLE_OFFSET_COMMIT"));
    // OffsetCommit stores a commit of offset -2 (EARLIEST) as offset 0 with -2 as the leader epoch. This restores what the client
    // committed.
    const isEarliest = leaderEpoch === EARLIEST;
    return {
      partitionIndex: partition,
      committedOffset: isEarliest ? EARLIEST : offset,
      committedLeaderEpoch: isEarliest ? -1 : leaderEpoch,
      metadata,
      errorCode: 0,
    };
  }

  /** Counts the error in the metrics, and returns its code for this version of the API. */
  #code(error: ErrorName): number {
    return countErrorAndGetCode(this.#broker.metrics, "OffsetFetch", this.#version, error);
  }
}

/**
 * The consumer that sends the request, if it uses the protocol of KIP-848. It gets an error if it is no longer a member, because other
 * members then read its partitions.
 */
function memberOfRequest({ memberId, memberEpoch = -1 }: RequestedGroup): pb.GroupMember | undefined {
  // Older versions have no `memberId`. In newer ones, a client that is not a member sends null and a negative epoch.
  if (memberId === undefined || (memberId === null && memberEpoch < 0)) return undefined;
  return memberOf({ memberId: memberId ?? "", groupInstanceId: null, generationId: memberEpoch });
}

function noOffset(partitionIndex: number, errorCode = 0): Partition {
  return { partitionIndex, committedOffset: -1, committedLeaderEpoch: -1, metadata: "", errorCode };
}
