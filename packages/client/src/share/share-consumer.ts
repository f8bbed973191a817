import { onAbort } from "@ottla/runtime";
import type { CallbackScope } from "../callback-scope.ts";
import type { ClientContext } from "../client-context.ts";
import type { RawRecord } from "../consumer/partitions/partition.ts";
import { ClosedError, OptionError } from "../errors.ts";
import type { Topic } from "../topic/topic.ts";
import { type ShareConsumerOptions, type ShareRunOptions, shareSettings, type ShareSettings, shareRunSettings } from "./options.ts";
import { ShareRun } from "./share-run.ts";

/**
 * A member of a share group: each record of its topics, from any partition, is delivered to one member at a time until a member
 * acknowledges it. Created by `Ottla.consumer`.
 */
export class ShareConsumer<R = unknown> implements AsyncDisposable {
  readonly #client: ClientContext;
  readonly #settings: ShareSettings;
  readonly #callbacks: CallbackScope;
  readonly #onClosed: () => void;
  readonly #closing = new AbortController();
  #running: Promise<void> | null = null;
  /** Called for each record that was processed or dead-lettered, once the broker has confirmed its acknowledgement.
   * @internal */
  onDone: (record: RawRecord) => void = () => {};

  /** @internal */
  constructor(
    client: ClientContext,
    options: ShareConsumerOptions<string | Topic<unknown, unknown>>,
    onClosed: (consumer: ShareConsumer<R>) => void,
  ) {
    this.#client = client;
    this.#settings = shareSettings(options);
    for (const codecs of this.#settings.codecs.values()) client.topicCodecs.bindTopic(codecs);
    this.#callbacks = client.callbacks.child();
    const { signal } = options;
    const stopListening = signal === undefined ? null : onAbort(signal, () => void this.close());
    this.#onClosed = () => {
      stopListening?.();
      onClosed(this);
    };
    if (signal?.aborted) void this.close();
  }

  /**
   * Calls a function for each record, until the consumer is closed or the signal aborts. Then it waits for the running callbacks, and
   * releases the records that it has not started.
   *
   * ```ts
   * await ottla.consumer({ shareGroup: "emails", topics: ["emails"] }).run({ concurrency: 50, eachRecord: ({ value }) => send(value) });
   * ```
   * @throws GroupError when the cluster refuses to let the consumer join the group; ConsumeError when a request of a codec fails for good;
   *   RecordDecodeError with `onDecodeError: "stop"`
   */
  run(options: ShareRunOptions<R>): Promise<void> {
    const settings = shareRunSettings(options, this.#settings.group);
    const { deadLetterTopic } = settings;
    if (deadLetterTopic !== null && this.#settings.names.includes(deadLetterTopic))
      throw new OptionError(
        "deadLetterTopic",
        `deadLetterTopic is "${deadLetterTopic}", which this consumer reads: its dead letters would come back. Name another topic`,
      );
    if (this.#closing.signal.aborted) throw new ClosedError("run", "this consumer");
    if (this.#running !== null)
      throw new OptionError("eachRecord", "Cannot run twice at a time: use concurrency, or create another consumer");
    const run = new ShareRun(this.#client, this.#settings, settings, this.#callbacks, (record) => this.onDone(record));
    this.#running = run.runUntilStopped(this.#closing.signal, options.signal).finally(() => (this.#running = null));
    return this.#running;
  }

  /** Ends `run`, and leaves the group. Waits for the running callbacks, unless one of them awaits it: then it resolves immediately. */
  close(): Promise<void> {
    return this.#callbacks.waitUnlessAwaitedByCallback(this.closeAndWait());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Waits for the running callbacks, whoever calls it.
   * @internal */
  async closeAndWait(): Promise<void> {
    this.#closing.abort();
    await this.#running?.catch(() => {}); // the caller of `run` gets the error
    this.#onClosed();
  }
}
