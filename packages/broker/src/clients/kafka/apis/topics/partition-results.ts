import { type pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import type { KafkaComponents } from "../../api.ts";
import { duplicatePartitionError } from "../topic-names.ts";
import { PartitionSet } from "../partition-set.ts";
import type { ErrorFields, ResponseErrors } from "../response-errors.ts";

/** The result for one partition that a request names. */
export interface PartitionResult extends ErrorFields {
  readonly topic: string;
  readonly partition: number;
}

/**
 * Collects the per-partition results of an admin request, such as ElectLeaders. Kafka's clients identify topics by name and the controllers
 * by id, so this class also translates between the two.
 */
export class PartitionResults {
  readonly #broker: KafkaComponents;
  readonly #responseErrors: ResponseErrors;
  readonly #results: PartitionResult[] = [];
  readonly #seen = new PartitionSet();

  constructor(broker: KafkaComponents, responseErrors: ResponseErrors) {
    this.#broker = broker;
    this.#responseErrors = responseErrors;
  }

  /**
   * The id of the topic. If the partition does not exist, or the request has named it before, this records the error and returns null. So
   * the controllers get only partitions that exist, each once.
   */
  topicIdOrRefuse(topic: string, partition: number): Uint8Array | null {
    const found = this.#broker.components.image.topicByName(topic);
    if (found?.partitions[partition] === undefined) {
      const text = `There is no partition ${partition} of topic "${topic}"`;
      this.refuse(topic, partition, new ProtocolError("UNKNOWN_TOPIC_OR_PARTITION", text));
      return null;
    }
    if (this.#seen.add(topic, partition)) return found.idBytes;
    this.refuse(topic, partition, duplicatePartitionError(topic, partition));
    return null;
  }

  refuse(topic: string, partition: number, error: ProtocolError): void {
    this.#results.push({ topic, partition, ...this.#responseErrors.fromError(error) });
  }

  /** Records the results that the controllers have returned. */
  add(partitions: readonly pb.PartitionOutcome[]): void {
    for (const outcome of partitions) {
      // A topic that was deleted meanwhile has no name, so the response cannot contain it.
      const topic = this.#broker.components.image.topic(uuidFromBytes(outcome.topicId))?.name;
      if (topic !== undefined) this.#results.push({ topic, partition: outcome.partition, ...this.#responseErrors.fromResult(outcome) });
    }
  }

  byTopic(): Map<string, PartitionResult[]> {
    return Map.groupBy(this.#results, ({ topic }) => topic);
  }
}
