import { ProduceError, SendAllError } from "@ottla/client";
import { KafkaJSError } from "../api/errors.ts";
import type { ProducerBatch, RecordMetadata, Sender, TopicMessages } from "../api/producer.ts";

/** A call moves only once, or it would never end at an address that alternates between clusters. */
const moved = new WeakSet<ProducerBatch>();

/** Holds the calls for a replaced cluster while its client closes. They fail partition by partition, and must be resent in call order. */
export class Resends {
  readonly #held: { readonly order: number; readonly resend: (sender: Sender) => void }[] = [];
  #sender: Sender | null = null;

  add(order: number, batch: ProducerBatch, parts: readonly TopicMessages[]): Promise<RecordMetadata[]> {
    if (moved.has(batch))
      throw new KafkaJSError("The cluster was replaced twice during one send: check that all brokers belong to one cluster");
    const copy = { ...batch, topicMessages: parts.map(({ topic, messages }) => ({ topic, messages: [...messages] })) };
    moved.add(copy);
    if (this.#sender !== null) return this.#sender.sendBatch(copy);
    return new Promise((resolve) => this.#held.push({ order, resend: (sender) => resolve(sender.sendBatch(copy)) }));
  }

  releaseTo(sender: Sender): void {
    this.#sender = sender;
    for (const { resend } of this.#held.splice(0).sort((one, other) => one.order - other.order)) resend(sender);
  }
}

/** Whether a broker may have any message of the send that has failed with this error. */
export function mayBeStored(error: unknown): boolean {
  if (error instanceof SendAllError && error.results.some((result) => !(result instanceof ProduceError))) return true;
  return error instanceof ProduceError && error.outcome === "unknown";
}
