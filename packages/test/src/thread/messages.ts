import type { Setup } from "@ottla/client";
import type { Settings } from "@ottla/node";
import type { CallName, ImitatedCluster, Logins } from "@ottla/testbed";

/** The `workerData` of the thread in which the brokers run. */
export interface ThreadData {
  readonly brokers: number;
  readonly settings: Settings;
  /** Without codecs. Without `users`, the cluster has no authentication and ACLs. */
  readonly setup: Setup;
  readonly imitate: ImitatedCluster | null;
  /**
   * The outcome of the start: an int32 that becomes 1 when it is written, an int32 with its length in bytes, then {@link Started} as JSON.
   */
  readonly started: SharedArrayBuffer;
}

/** The outcome of starting the brokers: their addresses, or an error message. */
export type Started = Addresses | { readonly failed: string };

export interface Addresses {
  /** The addresses for `@ottla/client`. */
  readonly bootstrap: readonly string[];
  readonly kafkaBootstrap: readonly string[];
  readonly schemaRegistry: string;
  readonly logins: Logins | null;
}

/** A method call that the test posts to the brokers' thread. The {@link AnswerMessage} has the same id. */
export interface CallMessage {
  readonly id: number;
  readonly name: CallName;
  readonly args: readonly unknown[];
}

export type AnswerMessage = { readonly id: number } & ({ readonly value: unknown } | { readonly failed: string });

/** The size of the buffer {@link ThreadData.started}. */
export const STARTED_BYTES = 65_536;
