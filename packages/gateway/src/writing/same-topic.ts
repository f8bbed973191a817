import type { Producer } from "@ottla/client";
import { ProtocolError } from "@ottla/protocol";
import { findTopic } from "@ottla/records";
import type { ConnectedClient } from "../callers.ts";

/** Opens a producer that writes only to the topic with this id. It never creates the topic, and never writes to a later one of that name.
 * @throws ProtocolError UNKNOWN_TOPIC_OR_PARTITION */
export async function producerForTopic({ ottla }: ConnectedClient, name: string, id: string, signal: AbortSignal): Promise<Producer> {
  const topic = await findTopic(ottla.admin(), name, signal);
  if (topic?.id !== id)
    throw new ProtocolError(
      "UNKNOWN_TOPIC_OR_PARTITION",
      topic === null ? "This topic was deleted" : "This topic was deleted, and another one with its name was created",
    );
  const producer = ottla.producer({ lingerMs: 0 });
  producer.pinTopic(name, id);
  return producer;
}
