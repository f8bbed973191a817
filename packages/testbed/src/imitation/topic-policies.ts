import { errors } from "@ottla/protocol";

/** A topic that a client wants to create, or the settings of a topic that it wants to change. */
export interface TopicChange {
  /** -1 for the cluster's default; absent if the topic exists. */
  readonly replicationFactor?: number;
  readonly configs: readonly { readonly name: string; readonly value: string | null }[];
}

export interface Rejection {
  readonly errorCode: number;
  readonly errorMessage: string;
}

/** @returns null if a managed service accepts the change */
export type TopicPolicy = (change: TopicChange) => Rejection | null;

const CONFLUENT_REPLICATION_FACTOR = 3;
const CONFLUENT_SEGMENT_BYTES_MIN = 50 << 20;

export const confluentCloudPolicy: TopicPolicy = ({ replicationFactor = -1, configs }) => {
  const errorCode = errors.POLICY_VIOLATION.code;
  if (replicationFactor !== -1 && replicationFactor !== CONFLUENT_REPLICATION_FACTOR)
    return { errorCode, errorMessage: `Topic replication factor must be ${CONFLUENT_REPLICATION_FACTOR}` };
  const value = configs.find(({ name }) => name === "segment.bytes")?.value ?? null;
  if (value === null || Number(value) >= CONFLUENT_SEGMENT_BYTES_MIN) return null;
  return {
    errorCode,
    errorMessage: `Config property 'segment.bytes' with value '${value}' is lower than the minimum allowed value of ${CONFLUENT_SEGMENT_BYTES_MIN}.`,
  };
};

const mskAlterable = [
  "compression.type",
  "max.message.bytes",
  "message.timestamp.difference.max.ms",
  "message.timestamp.type",
  "retention.bytes",
  "retention.ms",
];

export const mskServerlessPolicy: TopicPolicy = ({ replicationFactor, configs }) => {
  const allowed = replicationFactor === undefined ? mskAlterable : ["cleanup.policy", ...mskAlterable];
  const rejected = configs.find(({ name }) => !allowed.includes(name));
  if (rejected === undefined) return null;
  return {
    errorCode: errors.INVALID_CONFIG.code,
    errorMessage: `The imitated MSK Serverless cannot set topic configuration ${rejected.name}. It accepts only [${allowed.join(", ")}].`,
  };
};
