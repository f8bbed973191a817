import type { OutgoingRecord, ReceivedRecord as ClientRecord, SchemaRegistryOptions, Topic } from "@ottla/client";
import { nodeRuntime, type Runtime } from "@ottla/runtime";
import type { PlainRecord } from "@ottla/testbed";
import { RecordConverter } from "@ottla/client/internal";
import { type ReceivedRecord, toReceivedRecord } from "./records.ts";

type TypedTopic = Topic<unknown, unknown>;

/** Applies the codecs of typed topics. They are functions of the test, so they cannot run in the brokers' thread. */
export class TypedRecords {
  readonly #converter: RecordConverter;

  constructor(registry: SchemaRegistryOptions, host: Pick<Runtime, "clock" | "random"> = nodeRuntime()) {
    this.#converter = new RecordConverter(host, registry);
  }

  async encode(topic: TypedTopic, records: readonly OutgoingRecord<unknown, unknown>[], signal: AbortSignal): Promise<OutgoingRecord[]> {
    const encoded: OutgoingRecord[] = [];
    for (const record of records) encoded.push(await this.#converter.encode(topic, record, signal));
    return encoded;
  }

  /** Fetches the schemas that the records name. */
  prepare(topic: TypedTopic, records: readonly PlainRecord[], signal: AbortSignal): Promise<void> {
    return this.#converter.prepare(topic, records.map(toClientRecord), signal);
  }

  isPrepared(topic: TypedTopic, records: readonly PlainRecord[]): boolean {
    return records.every((record) => this.#converter.isPrepared(topic, toClientRecord(record)));
  }

  /** @throws RecordDecodeError */
  decode(topic: TypedTopic, records: readonly PlainRecord[]): ReceivedRecord<unknown, unknown>[] {
    return records.map((record) => {
      const { key, value } = this.#converter.decode(topic, toClientRecord(record));
      return { ...toReceivedRecord({ ...record, key: null, value: null }), key, value };
    });
  }
}

function toClientRecord({ key, value, headers: pairs, ...place }: PlainRecord): ClientRecord<Uint8Array, Uint8Array> {
  const headers = pairs.map(([name, content]) => ({ key: name, value: content && Buffer.from(content) }));
  // The copies are of this realm, which under Jest the bytes from another thread are not.
  return {
    ...place,
    key: key && new Uint8Array(key),
    value: value && new Uint8Array(value),
    headers,
    leaderEpoch: -1,
    header: (name) => headers.findLast((header) => header.key === name)?.value,
  };
}
