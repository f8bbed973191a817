import type { Settings } from "@ottla/node";
import { KAFKA_3_6, KAFKA_3_9, type Release } from "./releases.ts";
import { confluentCloudPolicy, mskServerlessPolicy, type TopicPolicy } from "./topic-policies.ts";

/** The Kafka clusters that Ottla's brokers can imitate. */
export type ImitatedCluster = "kafka-3.6" | "kafka-3.9" | "kafka-4" | "confluent-cloud" | "msk-serverless";

/** How a cluster differs from Ottla's Kafka listener. */
export interface Imitation {
  /** Null for all versions and features of the listener. */
  readonly release: Release | null;
  readonly topicPolicy: TopicPolicy | null;
  /** Defaults for the brokers. */
  readonly settings: Settings;
}

/** How long after the response to EndTxn the markers are written. Kafka takes a few milliseconds, which a test would rarely meet. */
export const MARKER_DELAY_MS = 25;

const managedSettings: Settings = { "auto.create.topics.enable": false };

export const imitations: Readonly<Record<ImitatedCluster, Imitation>> = {
  "kafka-3.6": { release: KAFKA_3_6, topicPolicy: null, settings: {} },
  "kafka-3.9": { release: KAFKA_3_9, topicPolicy: null, settings: {} },
  "kafka-4": { release: null, topicPolicy: null, settings: {} },
  "confluent-cloud": { release: null, topicPolicy: confluentCloudPolicy, settings: managedSettings },
  "msk-serverless": { release: KAFKA_3_6, topicPolicy: mskServerlessPolicy, settings: managedSettings },
};
