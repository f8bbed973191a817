import { delay, onAbort } from "@ottla/runtime";
import { errorName } from "@ottla/protocol";
import type { Cluster } from "../../connection/cluster.ts";
import { logMissing, MISSING_TOPIC_LOG_INTERVAL_MS } from "../assign/missing-topics.ts";
import type { GroupSettings } from "./settings.ts";

/** The group and what it subscribes to: topic `names`, or a regular `expression`. */
type Subscription = Pick<GroupSettings, "group" | "names" | "expression">;

const RETRY_MS = 1_000;

/**
 * Logs subscribed topics that do not exist, at once and then every minute. The cluster reports no error for them; it just assigns no
 * partitions.
 */
export class MissingTopicsWatch {
  readonly #cluster: Cluster;
  readonly #group: Subscription;
  /** The signals that stop the watch: those of the consumer and of the client. */
  readonly #stopSignals: readonly AbortSignal[];
  #running: AbortController | null = null;
  /** The topics that the last check did not find. */
  #missing: ReadonlySet<string> = new Set();

  constructor(cluster: Cluster, group: Subscription, closing: AbortSignal) {
    this.#cluster = cluster;
    this.#group = group;
    this.#stopSignals = [closing, cluster.closing];
  }

  start(): void {
    this.stop();
    if (this.#stopSignals.some(({ aborted }) => aborted)) return;
    this.#running = new AbortController();
    const listeners = this.#stopSignals.map((signal) => onAbort(signal, () => this.stop()));
    void this.#watch(this.#running.signal).finally(() => {
      for (const remove of listeners) remove();
    });
  }

  stop(): void {
    this.#running?.abort();
    this.#running = null;
  }

  async #watch(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      // Errors are not logged here: the heartbeats of the member report that no broker answers.
      const isCertain = await this.#check(signal).catch(() => false);
      await delay(this.#cluster.host.clock, isCertain ? MISSING_TOPIC_LOG_INTERVAL_MS : RETRY_MS, signal).catch(() => {});
    }
  }

  /** Logs the missing topics.
   * @returns false if nothing was logged because the broker may not know the newest topics yet */
  async #check(signal: AbortSignal): Promise<boolean> {
    const { logger } = this.#cluster;
    const { names, expression, group } = this.#group;
    const value = { names: [...names], topicIds: [], allTopics: expression !== null, allowAutoCreation: false };
    const { topics, current } = await this.#cluster.call("metadata", { case: "metadata", value }, { signal });
    if (expression !== null) {
      if (!topics.some(({ name }) => expression.matches(name, this.#cluster.traits)))
        logger.error({ group }, `the consumer waits for topics whose names match ${String(expression)}: there are none`);
      return true;
    }
    const missing = topics.filter(({ errorCode }) => errorName(errorCode) === "UNKNOWN_TOPIC_OR_PARTITION");
    const isMissingTwice = missing.every(({ name }) => this.#missing.has(name));
    const isCertain = this.#cluster.traits.tellsIfMetadataIsCurrent ? current : isMissingTwice;
    this.#missing = new Set(missing.map(({ name }) => name));
    if (missing.length > 0 && !isCertain) return false;
    for (const { name } of missing) logMissing(logger, name);
    return true;
  }
}
