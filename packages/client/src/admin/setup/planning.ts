import { ProtocolError } from "@ottla/protocol";
import type { Cluster } from "../../connection/cluster.ts";
import type { SchemaRegistryOptions } from "../../topic/topic-codec.ts";
import type { Admin } from "../admin.ts";
import type { CallOptions } from "../call-options.ts";
import type { ConfigEntry } from "../configs/api.ts";
import type { SetupChange } from "./api.ts";
import type { Growth } from "./limits.ts";

/** What a set-up needs of the client's options. */
export interface SetupClient {
  readonly user?: string | undefined;
  readonly schemaRegistry?: SchemaRegistryOptions | undefined;
}

/** The client that compares a set-up with its cluster, and what it has found so far. */
export interface Planning extends SetupClient {
  readonly admin: Admin;
  readonly cluster: Cluster;
  readonly clusterId: string;
  readonly call: CallOptions;
  /** False if the set-up is only compared, which must not show as an attempt in the history of changes. */
  readonly willApply: boolean;
  /** Each step makes its changes with one request. */
  readonly steps: { readonly changes: readonly SetupChange[]; readonly adds?: Growth; run(): Promise<unknown> }[];
  readonly problems: string[];
  /** The changes that the caller may not make. Somebody who may only read can still compare. */
  readonly denied: string[];
  readonly skipped: string[];
  readonly warnings: string[];
}

/** Waits for a call with `validateOnly`, and notes its refusal.
 * @returns whether the change would succeed */
export async function validate({ problems, denied }: Planning, call: Promise<unknown>): Promise<boolean> {
  try {
    await call;
    return true;
  } catch (error) {
    if (!(error instanceof ProtocolError) || isRace(error) || error.retriable) throw error;
    (error.error.endsWith("_AUTHORIZATION_FAILED") ? denied : problems).push(error.message);
    return false;
  }
}

/** Describes the settings of one live broker, for those that all brokers share. */
export async function describeAnyBroker(admin: Admin, call: CallOptions): Promise<readonly ConfigEntry[]> {
  const broker = (await admin.describeCluster(call)).nodes.find((node) => node.broker && !node.fenced)?.nodeId ?? "default";
  return (await admin.describeConfigs([{ broker }], call)).flatMap(({ configs }) => configs);
}

/** Whether the error may come from somebody who makes the same change at the same time. */
export function isRace(error: unknown): boolean {
  if (!(error instanceof ProtocolError)) return Object(error).name === "SchemaRegistryError" && Object(error).retriable === true;
  return ["TOPIC_ALREADY_EXISTS", "INVALID_PARTITIONS", "UNKNOWN_TOPIC_OR_PARTITION"].includes(error.error);
}
