import type { Log } from "@ottla/log";
import { UsageError } from "../exit-codes.ts";

/**
 * The logs that `ottla recover --log` names, each with its topic's name if the flag gives one. A log's directory is named after the
 * topic's id, and a stopped node cannot look up the topic's name. So `ottla cluster status` puts the name into the command that it prints.
 */
export class ChosenLogs {
  readonly #topics = new Map<string, string | null>();

  /** @param values each is LOG or LOG=TOPIC. With none, every log is chosen */
  constructor(values: readonly string[]) {
    for (const value of values) {
      const [log = "", topic = ""] = value.split("=");
      this.#topics.set(log, topic === "" ? null : topic);
    }
  }

  /** @throws UsageError if a chosen log is not among `logs` */
  among(logs: readonly Log[], dataDir: string): readonly Log[] {
    const missing = [...this.#topics.keys()].find((log) => !logs.some(({ name }) => name === log));
    if (missing !== undefined)
      throw new UsageError(
        `There is no log ${JSON.stringify(missing)} in ${dataDir}. Copy the command from ottla cluster status, and run it on the node that the status names`,
      );
    return this.#topics.size === 0 ? logs : logs.filter(({ name }) => this.#topics.has(name));
  }

  /** The partition that a log belongs to; null if the name of its topic is not known. */
  partitionOf(log: string): { topic: string; partition: number } | null {
    const topic = this.#topics.get(log) ?? null;
    return topic === null ? null : { topic, partition: Number(log.slice(log.lastIndexOf("-") + 1)) };
  }

  /** The name to print for a log: its partition, such as "orders-0", or the log's directory name if the topic's name is not known. */
  labelOf(log: string): string {
    const named = this.partitionOf(log);
    return named === null ? log : `${named.topic}-${named.partition}`;
  }
}
