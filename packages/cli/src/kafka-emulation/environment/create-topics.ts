import type { NewTopic } from "@ottla/client";
import { type Logger, messageOf } from "@ottla/host";
import type { NodeConfig } from "@ottla/settings";
import { ownClient } from "../../own-client.ts";

/** How long the brokers that a topic needs may take to start. */
const CREATE_TIMEOUT_MS = 120_000;

/**
 * Creates the topics of KAFKA_CREATE_TOPICS, unless they exist. A failure is only logged and the node keeps running, as in the Kafka images
 * that have this variable.
 */
export async function createTopics(
  topics: readonly NewTopic[],
  bootstrap: readonly string[],
  config: NodeConfig,
  logger: Logger,
  signal: AbortSignal,
): Promise<void> {
  try {
    await using ottla = await ownClient(config, bootstrap, "ottla-create-topics");
    const created = await ottla.admin().createTopics(topics, { ifNotExists: true, timeoutMs: CREATE_TIMEOUT_MS, signal });
    logger.info(
      {},
      `KAFKA_CREATE_TOPICS: ${created.map(({ name, existed }) => `${name} ${existed ? "exists" : "is created"}`).join(", ")}`,
    );
  } catch (error) {
    if (!signal.aborted)
      logger.error({ err: error }, `KAFKA_CREATE_TOPICS: cannot create ${topics.map(({ name }) => name).join(", ")}: ${messageOf(error)}`);
  }
}
