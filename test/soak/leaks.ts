import type { Edit } from "../support/edited-source.ts";

/** Leaks that `--sabotage` plants. */
export const LEAKS = {
  /** Each client connection leaves a timer behind, which holds the connection. */
  node: {
    file: "packages/broker/src/clients/client-connection.ts",
    intact: "this.#transport = transport;",
    broken: "this.#transport = transport; shared.clock.after(2e9, () => this.protocol);",
  },
  /** A client keeps its closed consumers. */
  client: {
    file: "packages/client/src/ottla.ts",
    intact: "new Consumer<unknown>(this.#client, options, (consumer) => open.delete(consumer), onRestart)",
    broken: "new Consumer<unknown>(this.#client, options, () => {}, onRestart)",
  },
  /** The offsets of unused groups are never removed, so they fill the limit of groups. */
  offsets: {
    file: "packages/controller/src/groups/offset-retention.ts",
    intact: "config.offsetsRetentionMinutes * MINUTE_MS",
    broken: "Infinity",
  },
} satisfies Record<string, Edit>;
