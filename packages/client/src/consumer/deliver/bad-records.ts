import type { ClientContext } from "../../client-context.ts";
import { OptionError, type RecordDecodeError } from "../../errors.ts";
import { describeValue, rejectUnknownOptions } from "../../options.ts";
import { checkedName } from "../../topic/topic.ts";
import type { OnDecodeError } from "../api.ts";
import type { RawRecord } from "../partitions/partition.ts";
import { DeadLetterWriter } from "../run/dead-letters.ts";

/** @returns null if the option is left out
 * @throws OptionError */
export function onDecodeErrorSetting(option: OnDecodeError | undefined): OnDecodeError | null {
  if (option === undefined) return null;
  if (option === "stop" || option === "skip") return option;
  if (typeof option !== "object" || option === null)
    throw new OptionError(
      "onDecodeError",
      `Cannot use onDecodeError: ${describeValue(option)}: it must be "stop", "skip" or { deadLetterTopic: "name" }`,
    );
  rejectUnknownOptions("onDecodeError", option, ["deadLetterTopic"]);
  return { deadLetterTopic: checkedName(option.deadLetterTopic) };
}

/** Carries out a consumer's option `onDecodeError`. */
export class BadRecords {
  readonly #client: ClientContext;
  readonly #policy: OnDecodeError;
  readonly #group: string | null;
  #deadLetters: DeadLetterWriter | null = null;

  constructor(client: ClientContext, policy: OnDecodeError, group: string | null) {
    this.#client = client;
    this.#policy = policy;
    this.#group = group;
  }

  /** Resolves once the record counts as processed.
   * @throws the error itself with `stop`; ConsumeError when the dead-letter topic rejects the record */
  async handle(record: RawRecord, error: RecordDecodeError): Promise<void> {
    if (this.#policy === "stop") throw error;
    if (this.#policy !== "skip") {
      this.#deadLetters ??= new DeadLetterWriter(this.#client, this.#policy.deadLetterTopic, this.#group);
      return await this.#deadLetters.add(record, error, 0);
    }
    const { topic, partition, offset } = record;
    this.#client.cluster.logger.warn(
      { topic, partition, offset, error: error.message },
      `the record of ${topic}-${partition} at offset ${offset} cannot be decoded and is skipped`,
    );
  }

  /** Called when reading ends. Never rejects, and {@link handle} can be used again afterwards. */
  async closeProducer(): Promise<void> {
    const deadLetters = this.#deadLetters;
    this.#deadLetters = null;
    await deadLetters?.close();
  }
}
