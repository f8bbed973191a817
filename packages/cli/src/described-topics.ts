import type { Admin, Ottla, TopicDescription } from "@ottla/client";
import { ProtocolError } from "@ottla/protocol";

const OFFSETS_SILENCE_MS = 10_000;

/** Describes topics, or all. Kafka's description lacks min.insync.replicas and reassignments, so there they are added, if the user may see them. */
export async function describedTopics(
  ottla: Ottla,
  names: readonly string[] | undefined,
  signal: AbortSignal,
): Promise<TopicDescription[]> {
  const admin = ottla.admin();
  const topics = await admin.describeTopics(names, { signal });
  if (topics.length === 0 || (await ottla.protocol()) === "grpc") return topics;
  const resources = topics.map(({ name }) => ({ topic: name }));
  const [configs, reassignments] = await Promise.all([
    orNothing(admin.describeConfigs(resources, { names: ["min.insync.replicas"], signal })),
    orNothing(admin.listReassignments({ signal })),
  ]);
  const moves = new Map(reassignments.map((one) => [`${one.topic}/${one.partition}`, one]));
  return topics.map((topic, at) => ({
    ...topic,
    partitions: topic.partitions.map((partition) => {
      const { adding = [], removing = [] } = moves.get(`${topic.name}/${partition.partition}`) ?? {};
      const setting = Number(configs[at]?.configs[0]?.value ?? partition.minInSync);
      // Kafka never requires more replicas than a partition has.
      return { ...partition, adding, removing, minInSync: Math.min(setting, partition.replicas.length) };
    }),
  }));
}

/** Looks up the first and the next offset of each partition. They are null if its leader does not respond in time. */
export async function listedOffsets(
  admin: Admin,
  topics: readonly TopicDescription[],
  signal: AbortSignal,
): Promise<(topic: string, partition: number) => { start: number | null; end: number | null }> {
  const all = topics.flatMap(({ name, partitions }) => partitions.map(({ partition, leader }) => ({ topic: name, partition, leader })));
  const leaders = new Set(all.map(({ leader }) => leader).filter((leader) => leader >= 0));
  // One call for each leader, because a call fails as a whole.
  const list = async (at: "earliest" | "latest"): Promise<Map<string, number>> => {
    const calls = [...leaders].map((node) => {
      const queries = all.filter(({ leader }) => leader === node).map(({ topic, partition }) => ({ topic, partition, at }));
      return orNothing(admin.listOffsets(queries, { signal, silenceMs: OFFSETS_SILENCE_MS }));
    });
    return new Map((await Promise.all(calls)).flat().map(({ topic, partition, offset }) => [`${topic}/${partition}`, offset]));
  };
  const [starts, ends] = await Promise.all([list("earliest"), list("latest")]);
  return (topic, partition) => ({ start: starts.get(`${topic}/${partition}`) ?? null, end: ends.get(`${topic}/${partition}`) ?? null });
}

/** Managed services reject many calls, and ACLs hide others. */
async function orNothing<T>(call: Promise<T[]>): Promise<T[]> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof ProtocolError) return [];
    throw error;
  }
}
