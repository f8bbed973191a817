import { abortable, deadline, messageOf } from "@ottla/runtime";
import type { CallbackScope } from "../../callback-scope.ts";
import type { Cluster } from "../../connection/cluster.ts";
import type { Consumer } from "../consumer.ts";
import type { Partition } from "../partition.ts";
import type { GroupSettings } from "./settings.ts";

/** Calls `onAssigned`, `onRevoked` and `onLost` of a consumer, one at a time. */
export class GroupCallbacks {
  readonly #cluster: Cluster;
  readonly #settings: GroupSettings;
  readonly #consumer: Consumer<unknown>;
  readonly #scope: CallbackScope;
  #last: Promise<void> = Promise.resolve();

  constructor(cluster: Cluster, settings: GroupSettings, consumer: Consumer<unknown>, scope: CallbackScope) {
    this.#cluster = cluster;
    this.#settings = settings;
    this.#consumer = consumer;
    this.#scope = scope;
  }

  /** Resolves when the callbacks that were requested so far have ended. */
  get ended(): Promise<void> {
    return this.#last;
  }

  /** Resolves when the callback has ended. Its errors are logged.
   * @throws the reason of the signal */
  async run(name: keyof GroupSettings["callbacks"], partitions: readonly Partition[], signal: AbortSignal): Promise<void> {
    if (this.#settings.callbacks[name] === undefined || partitions.length === 0) return;
    this.#last = this.#last.then(() => this.#call(name, partitions));
    await abortable(this.#last, signal);
  }

  async #call(name: keyof GroupSettings["callbacks"], partitions: readonly Partition[]): Promise<void> {
    const { group, callbacks, rebalanceTimeoutMs } = this.#settings;
    const { host, logger } = this.#cluster;
    // The group removes a member that exceeds `rebalanceTimeoutMs`. Finishing the records in progress may use half of that time; a callback
    // gets a third.
    const limit = deadline(host.clock, rebalanceTimeoutMs / 3, name);
    try {
      const named = partitions.map(({ topic, partition }) => ({ topic: topic.name, partition }));
      await abortable(this.#scope.track(callbacks[name]?.(named, this.#consumer)), limit.signal);
    } catch (error) {
      logger.error({ group, error: messageOf(error) }, `${name} of group "${group}" failed: ${messageOf(error)}`);
    } finally {
      limit.cancel();
    }
  }
}
