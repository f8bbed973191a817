import type { Admin, LogDirDescription, Ottla, TopicDescription } from "@ottla/client";
import { ProtocolError } from "@ottla/protocol";

/** A list of topics must not wait long for a broker that is down. */
const SILENCE_MS = 1_000;
/** Kafka may take seconds to authenticate a connection, or to describe the directories of a large broker. */
const KAFKA_SILENCE_MS = 3_000;

export interface TopicSize {
  /** The bytes on the brokers' disks, summed over all replicas whose size is known. Null if no size is known. */
  readonly sizeBytes: number | null;
  /** Whether the size of every replica is known. */
  readonly sizeIsComplete: boolean;
}

/** Returns the topics with their sizes on disk. If a broker does not report sizes, its replicas are not counted, and `notes` says why. */
export async function withSizes(
  ottla: Ottla,
  topics: readonly TopicDescription[],
  signal: AbortSignal,
): Promise<{ topics: (TopicDescription & TopicSize)[]; notes: string[] }> {
  const { isDenied } = await import("@ottla/client/internal");
  const silenceMs = (await ottla.protocol()) === "kafka" ? KAFKA_SILENCE_MS : SILENCE_MS;
  const lacksPermission = topics.length > 0 && (await isDenied(ottla.context.cluster, { operation: "describe" }, signal));
  const nodeIds = lacksPermission ? [] : [...new Set(topics.flatMap(brokersOf))].toSorted((a, b) => a - b);
  const answers = await Promise.all(nodeIds.map((nodeId) => directoriesOf(ottla.admin(), nodeId, { signal, silenceMs })));
  const answered = new Set(nodeIds.filter((_, at) => Array.isArray(answers[at])));
  const bytes = bytesByTopic(answers.filter((answer) => Array.isArray(answer)).flat());
  const missing = nodeIds.filter((nodeId) => !answered.has(nodeId));
  const wasDenied = answers.some((answer) => answer instanceof ProtocolError && answer.error === "CLUSTER_AUTHORIZATION_FAILED");
  return {
    topics: topics.map((topic) => {
      const brokers = brokersOf(topic);
      const sizeBytes = brokers.some((nodeId) => answered.has(nodeId)) ? (bytes.get(topic.name) ?? 0) : null;
      return { ...topic, sizeBytes, sizeIsComplete: brokers.every((nodeId) => answered.has(nodeId)) };
    }),
    notes:
      lacksPermission || wasDenied
        ? ["Sizes are left out: they need the permission Describe on the cluster"]
        : missing.map((nodeId) => `The sizes leave out the replicas on broker ${nodeId}, which did not report them`),
  };
}

/** The bytes of each topic in these log directories. */
export function bytesByTopic(directories: readonly LogDirDescription[]): Map<string, number> {
  const bytes = new Map<string, number>();
  for (const { topic, sizeBytes } of directories.flatMap(({ partitions }) => partitions))
    if (topic !== null) bytes.set(topic, (bytes.get(topic) ?? 0) + sizeBytes);
  return bytes;
}

function brokersOf({ partitions }: TopicDescription): number[] {
  return partitions.flatMap(({ replicas }) => replicas);
}

async function directoriesOf(
  admin: Admin,
  nodeId: number,
  options: { readonly signal: AbortSignal; readonly silenceMs: number },
): Promise<LogDirDescription[] | Error> {
  try {
    return await admin.describeLogDirs({ ...options, nodes: [nodeId] });
  } catch (error) {
    options.signal.throwIfAborted();
    // Every error of a failed request has the property `retriable`. Other errors are unexpected.
    if (error instanceof Error && "retriable" in error) return error;
    throw error;
  }
}
