// oxlint-disable-next-line no-restricted-imports -- it only follows calls, and does the same in every run
import { AsyncLocalStorage } from "node:async_hooks";
import { abortable, deadline, messageOf } from "@ottla/runtime";
import type { CallbackScope } from "../../callback-scope.ts";
import type { Cluster } from "../../connection/cluster.ts";
import type { Consumer } from "../consumer.ts";
import type { Partition } from "../partitions/partition.ts";
import type { GroupSettings } from "./settings.ts";

/** Calls `onAssigned`, `onRevoked` and `onLost` of a consumer, one at a time. */
export class GroupCallbacks {
  readonly #cluster: Cluster;
  readonly #settings: GroupSettings;
  readonly #consumer: Consumer<unknown>;
  readonly #scope: CallbackScope;
  readonly #followed = new AsyncLocalStorage<{ isRunning: boolean }>();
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

  /** Whether the calling code belongs to a callback that {@link follow} runs. */
  get isCaller(): boolean {
    return this.#followed.getStore()?.isRunning === true;
  }

  /** Makes {@link isCaller} work during `run`. */
  async follow(run: () => Promise<void>): Promise<void> {
    const call = { isRunning: true };
    try {
      await this.#followed.run(call, run);
    } finally {
      call.isRunning = false;
    }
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
      const named = partitions.map(({ shown }) => ({ ...shown }));
      await abortable(this.#scope.track(callbacks[name]?.(named, this.#consumer)), limit.signal);
    } catch (error) {
      logger.error({ group, error: messageOf(error) }, `${name} of group "${group}" failed: ${messageOf(error)}`);
    } finally {
      limit.cancel();
    }
  }
}
