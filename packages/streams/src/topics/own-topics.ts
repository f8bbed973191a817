import { type Admin, type ErrorName, type NewTopic, type Ottla, ProtocolError } from "@ottla/client";
import { traitsOf } from "@ottla/client/internal";

/** A topic that a program creates for itself. */
export interface OwnTopic {
  readonly name: string;
  readonly partitions: number;
  readonly configs: { readonly "cleanup.policy": "compact" | "delete" } & Readonly<Record<string, string>>;
}

export interface ExistingTopic {
  readonly name: string;
  readonly id: string;
  readonly partitions: number;
}

/** Otherwise a broker whose clock is behind would reject the program's own records, and the program would fail. */
export const ALLOW_FUTURE_TIMESTAMPS = { "message.timestamp.after.max.ms": "9223372036854775807" } as const;

/** Progress is written all the time, and only the last record of each key matters, so segments are small and compacted soon. */
export const PROGRESS_TOPIC_CONFIGS = {
  "cleanup.policy": "compact",
  "segment.bytes": String(1 << 20),
  "min.cleanable.dirty.ratio": "0.1",
  ...ALLOW_FUTURE_TIMESTAMPS,
} as const;

/** The errors with which managed services reject topics, settings or replication factors that they do not allow. */
const rejections: ReadonlySet<ErrorName> = new Set([
  "POLICY_VIOLATION",
  "INVALID_CONFIG",
  "INVALID_REQUEST",
  "INVALID_REPLICATION_FACTOR",
  "TOPIC_AUTHORIZATION_FAILED",
  "CLUSTER_AUTHORIZATION_FAILED",
]);
/** The only replication factor of Confluent Cloud. */
const MANAGED_REPLICATION_FACTOR = 3;
/** Values to try for a setting whose own value is rejected. Confluent Cloud has no segments below 50 MiB. */
const secondChoices: Readonly<Record<string, string>> = { "segment.bytes": String(50 << 20) };

/**
 * Creates those of the topics that do not exist yet. On Kafka, a topic gets as many of its settings as the cluster allows.
 * @returns all of the topics, in the same order
 * @throws ProtocolError
 */
export async function createOwnTopics(ottla: Ottla, topics: readonly OwnTopic[]): Promise<readonly ExistingTopic[]> {
  if (topics.length === 0) return [];
  // A broker would create a deleted topic again, empty and with the wrong settings.
  for (const { name } of topics) ottla.neverAutoCreate(name);
  const admin = ottla.admin();
  try {
    return await admin.createTopics(topics, { ifNotExists: true });
  } catch (error) {
    if (!isRejection(error) || !traitsOf(await ottla.protocol()).mayRestrictTopicSettings) throw error;
  }
  // Kafka checks the permission to create a topic even if the topic exists.
  const existing = new Set(await admin.listTopics());
  const results: ExistingTopic[] = [];
  for (const topic of topics)
    if (existing.has(topic.name))
      for (const { name, id, partitions } of await admin.describeTopics([topic.name]))
        results.push({ name, id, partitions: partitions.length });
    else results.push(await admin.createTopic(await allowedForm(admin, topic), { ifNotExists: true }));
  return results;
}

/** Asks the cluster about each setting in turn, because services word their rejections differently. */
async function allowedForm(admin: Admin, topic: OwnTopic): Promise<NewTopic> {
  const { "cleanup.policy": policy, ...others } = topic.configs;
  let allowed: NewTopic = { ...topic, configs: { "cleanup.policy": policy } };
  const rejection = await rejectionOf(admin, allowed);
  if (rejection !== null) {
    allowed = { ...allowed, replicationFactor: MANAGED_REPLICATION_FACTOR };
    if ((await rejectionOf(admin, allowed)) !== null) throw notCreated(topic, rejection);
  }
  for (const [name, wanted] of Object.entries(others))
    for (const value of [wanted, secondChoices[name] ?? []].flat()) {
      const form = { ...allowed, configs: { ...allowed.configs, [name]: value } };
      if ((await rejectionOf(admin, form)) !== null) continue;
      allowed = form;
      break;
    }
  return allowed;
}

async function rejectionOf(admin: Admin, topic: NewTopic): Promise<ProtocolError | null> {
  try {
    await admin.createTopic(topic, { validateOnly: true, ifNotExists: true });
    return null;
  } catch (error) {
    if (isRejection(error)) return error;
    throw error;
  }
}

function isRejection(error: unknown): error is ProtocolError {
  return error instanceof ProtocolError && rejections.has(error.error);
}

function notCreated({ name, partitions, configs }: OwnTopic, rejection: ProtocolError): ProtocolError {
  const settings = Object.entries(configs).map((setting) => setting.join("="));
  const advice = `The program needs the topic "${name}": create it with ${partitions} ${partitions === 1 ? "partition" : "partitions"} and, as far as the cluster allows, ${settings.join(", ")}`;
  return new ProtocolError(rejection.error, `${rejection.message}. ${advice}`, { cause: rejection });
}
