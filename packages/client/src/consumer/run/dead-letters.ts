import { messageOf } from "@ottla/runtime";
import { DELIVER_AT, limits, ProtocolError } from "@ottla/protocol";
import type { ClientContext } from "../../client-context.ts";
import { ConsumeError } from "../../errors.ts";
import { Producer } from "../../producer/producer.ts";
import type { RawRecord } from "../partitions/partition.ts";

const MAX_ERROR_LENGTH = 1_000;

type Header = readonly [name: string, value: string];

/** The header with the text of the error. It is the only one that may be long. */
const ERROR_HEADER = "dead-letter.error";

/** Puts records that cannot be processed into the dead-letter topic, which it creates when a record needs it. */
export class DeadLetterWriter {
  readonly #client: ClientContext;
  readonly #topic: string;
  readonly #group: string | null;
  readonly #producer: Producer;
  /** The running check that the dead-letter topic exists. Records that fail while it runs wait for it instead of starting another. */
  #ensuring: Promise<void> | null = null;

  constructor(client: ClientContext, topic: string, group: string | null) {
    this.#client = client;
    this.#topic = topic;
    this.#group = group;
    this.#producer = new Producer(client, { lingerMs: 0 }, () => {}); // nothing has to be notified when this producer closes
  }

  /** Resolves once all in-sync replicas have the record.
   * @param attempts how often processing it has failed
   * @throws ConsumeError when the record cannot be written to the dead-letter topic */
  async add(record: RawRecord, cause: unknown, attempts: number): Promise<void> {
    const { topic, partition, offset } = record;
    const error = messageOf(cause);
    // Never put a record back into the topic that it came from: this consumer would read it again, and fail again, for ever.
    if (topic === this.#topic)
      throw new ConsumeError(
        cause instanceof ProtocolError ? cause.error : "UNKNOWN_SERVER_ERROR",
        topic,
        partition,
        `Cannot process the record of ${topic}-${partition} at offset ${offset}: ${error}. It cannot be moved to the dead-letter topic "${topic}", because it was read from there: leave the dead-letter topic out of the topics that this consumer reads`,
        cause,
      );
    const added = deadLetterHeaders(record, this.#group, attempts, error);
    try {
      // Check each time, because deleting the topic is a common way to clear it.
      await (this.#ensuring ??= this.#client.ensureDeadLetterTopic(this.#topic).finally(() => (this.#ensuring = null)));
      await this.#send(record, added).catch((failure: unknown) => {
        if (!isTooLarge(failure)) throw failure;
        // The added headers can push a record over the size limit. Try again without the error text, which is logged below anyway.
        return this.#send(
          record,
          added.filter(([name]) => name !== ERROR_HEADER),
        );
      });
    } catch (failure) {
      const fix = isTooLarge(failure) ? `; raise max.message.bytes of topic "${this.#topic}"` : "";
      throw new ConsumeError(
        failure instanceof ProtocolError ? failure.error : "UNKNOWN_SERVER_ERROR",
        topic,
        partition,
        `Cannot put the record of ${topic}-${partition} at offset ${offset} into the dead-letter topic "${this.#topic}": ${messageOf(failure)}${fix}; processing it failed with: ${error}`,
        failure,
      );
    }
    this.#client.cluster.logger.warn(
      { topic, partition, offset, attempts, error },
      `the record of ${topic}-${partition} at offset ${offset} could not be processed and is in "${this.#topic}" now: ${error}`,
    );
  }

  close(): Promise<void> {
    return this.#producer.close();
  }

  /**
   * Sends the record with its own headers and the added ones. It gets the present time as its timestamp: with the original timestamp, the
   * retention of the dead-letter topic could delete it at once.
   */
  async #send({ key, value, headers }: RawRecord, added: readonly Header[]): Promise<void> {
    // A record with nearly as many headers as a broker accepts loses its last ones; the added ones say where the original is.
    const own = headers.slice(0, limits.recordHeaders - added.length).map((header) => [header.key, header.value] as const);
    const write = (kept: typeof own): Promise<unknown> => {
      const send = (): Promise<unknown> =>
        this.#producer.send(this.#topic, { key, value, headers: [...kept, ...added] }, { alwaysWaits: true });
      return this.#client.telemetry?.inTraceOf(headers, send) ?? send();
    };
    try {
      await write(own);
    } catch (failure) {
      // A delayed job may be due after the retention of the dead-letter topic, which then rejects it.
      const undelayed = own.filter(([name]) => name !== DELIVER_AT);
      if (!(failure instanceof ProtocolError) || failure.error !== "INVALID_TIMESTAMP" || undelayed.length === own.length) throw failure;
      await write(undelayed);
    }
  }
}

/** The headers that say where a record comes from, and why it could not be processed. */
export function deadLetterHeaders(
  { topic, partition, offset, timestamp }: RawRecord,
  group: string | null,
  attempts: number,
  error: string,
): readonly Header[] {
  return [
    ["dead-letter.topic", topic],
    ["dead-letter.partition", String(partition)],
    ["dead-letter.offset", String(offset)],
    ["dead-letter.timestamp", String(timestamp)],
    ...(group === null ? [] : [["dead-letter.group", group] as const]),
    ["dead-letter.attempts", String(attempts)],
    [ERROR_HEADER, error.slice(0, MAX_ERROR_LENGTH)],
  ];
}

function isTooLarge(failure: unknown): boolean {
  return failure instanceof ProtocolError && failure.error === "MESSAGE_TOO_LARGE";
}
