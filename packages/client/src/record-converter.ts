import { messageOf, type Runtime, silentLogger } from "@ottla/runtime";
import { decodeRecord, stepsBeforeDecoding } from "./consumer/decode/decode.ts";
import type { RawRecord } from "./consumer/partitions/partition.ts";
import type { OutgoingRecord } from "./producer/api.ts";
import { completeRecord, copyOfRecord, serializeRecord } from "./producer/outgoing.ts";
import type { ReceivedRecord } from "./records.ts";
import { parseSchemaRegistry } from "./topic/registry-options.ts";
import type { CodecStep, SchemaRegistryOptions } from "./topic/topic-codec.ts";
import { TopicCodecs } from "./topic/topic-codecs.ts";
import type { Topic } from "./topic/topic.ts";

type AnyTopic = Topic<unknown, unknown>;

/**
 * Encodes and decodes the records of typed topics as producers and consumers do, without a connection to brokers. For @ottla/test.
 */
export class RecordConverter {
  readonly #host: Pick<Runtime, "clock" | "random">;
  readonly #codecs: TopicCodecs;

  constructor(host: Pick<Runtime, "clock" | "random">, schemaRegistry: SchemaRegistryOptions) {
    this.#host = host;
    this.#codecs = new TopicCodecs(host, silentLogger, parseSchemaRegistry(schemaRegistry));
  }

  /** @returns the record as it would be sent to the topic by its name
   * @throws ProduceError, OptionError; the error of a codec's step; the reason of the signal */
  async encode(topic: AnyTopic, record: OutgoingRecord<unknown, unknown>, signal: AbortSignal): Promise<OutgoingRecord> {
    const begun = copyOfRecord(serializeRecord(topic, record, this.#host.clock.wallMs(), this.#codecs.bindTopic(topic)));
    const run = async (step: CodecStep<Uint8Array> | null): Promise<Uint8Array | null> => step && this.#run(step, topic.name, signal);
    const { pending } = begun;
    const { key, value, headers } =
      pending === null ? begun : completeRecord(topic.name, begun, await run(pending.key), await run(pending.value));
    return { ...record, key, value, headers: headers.map((header) => [header.key, header.value] as const) };
  }

  /** Fetches what the codecs need to decode the records, such as schemas.
   * @throws the error of a codec's step; the reason of the signal */
  async prepare(topic: AnyTopic, records: readonly RawRecord[], signal: AbortSignal): Promise<void> {
    const bound = this.#codecs.bindTopic(topic);
    for (const record of records) for (const step of stepsBeforeDecoding(bound, record) ?? []) await this.#run(step, topic.name, signal);
  }

  /** Whether {@link decode} can be called without {@link prepare}. */
  isPrepared(topic: AnyTopic, record: RawRecord): boolean {
    return stepsBeforeDecoding(this.#codecs.bindTopic(topic), record) === null;
  }

  /** @throws RecordDecodeError */
  decode(topic: AnyTopic, record: RawRecord): ReceivedRecord<unknown, unknown> {
    return decodeRecord({ codecs: topic, boundCodecs: this.#codecs.bindTopic(topic) }, record);
  }

  /** Adds the cause to a timeout, because no logger shows the failed attempts. */
  async #run<R>(step: CodecStep<R>, topic: string, signal: AbortSignal): Promise<R> {
    let cause: unknown;
    try {
      return await this.#codecs.run(step, topic, signal, (error) => (cause = error));
    } catch (error) {
      if (!signal.aborted || signal.reason?.name !== "TimeoutError") throw error;
      const why = cause === undefined ? "the schema registry has not responded" : messageOf(cause);
      const message = `The codec of "${topic}" has timed out: ${why}. The registry needs a majority of the brokers to be running`;
      throw Object.assign(new Error(message, { cause: cause ?? error }), { name: "TimeoutError" });
    }
  }
}
