import type { DeletionEstimate, QuotaKind } from "@ottla/protocol";
import type { Codec } from "../../topic/codec.ts";
import type { SchemaSetup, SetupRegistry } from "../../topic/schema-setup.ts";
import type { Acl, QuotaTarget } from "../access/api.ts";
import type { CallOptions } from "../call-options.ts";

/** What a cluster should have. `Admin.apply` and `useCluster` take it. If a field is left out, that part of the cluster is not changed. */
export interface Setup {
  /** The id of the cluster that this set-up is for. Another cluster is refused, except a test's. */
  readonly cluster?: string;
  /**
   * Whether other set-ups cover the rest of the cluster. By default, a user, default or group that this one does not name is a difference,
   * and stays as it is. With `true` it is no difference. With `false`, such a user loses its rights.
   */
  readonly partial?: boolean;
  readonly topics?: readonly (string | TopicSetup)[];
  /** By user name; `*` and `everybody` stand for all users. A user who is named loses every right that is not listed. */
  readonly users?: Readonly<Record<string, Rights>>;
  readonly quotas?: readonly QuotaSetup[];
  /** The settings for all brokers, such as `{ "log.retention.ms": "90d" }`. Topics inherit them. */
  readonly defaults?: NonNullable<TopicSetup["configs"]>;
  /** The settings of groups by their names, such as `{ senders: { "share.record.lock.duration.ms": "1min" } }`. */
  readonly groups?: Readonly<Record<string, NonNullable<TopicSetup["configs"]>>>;
}

/** A typed topic is one too: `orders`, or `{ ...orders, partitions: 6 }`. */
export interface TopicSetup {
  readonly name: string;
  readonly partitions?: number;
  readonly replicationFactor?: number;
  /** Settings under Kafka's names, such as `{ "retention.ms": "7d" }`. Only null leaves a setting to the cluster's default. */
  readonly configs?: Readonly<Record<string, string | number | boolean | readonly string[] | null>>;
  /** The schema of a codec from `@ottla/schemas` is registered. Other codecs need nothing. */
  readonly key?: Codec<unknown, never> | SchemaSetup | readonly SchemaSetup[];
  readonly value?: Codec<unknown, never> | SchemaSetup | readonly SchemaSetup[];
  /** A field of typed topics, which only clients act on. */
  readonly tombstones?: boolean;
}

export type TopicOperation = "read" | "write" | "create" | "delete" | "alter" | "describe" | "describeConfigs" | "alterConfigs" | "all";

/** The rights of a user. `read`, `write` and the other operations list topics. `orders-*` is a prefix, and `*` stands for every name. */
export interface Rights extends Readonly<Partial<Record<TopicOperation, readonly (string | { readonly name: string })[]>>> {
  /** The groups that the user may join. */
  readonly groups?: readonly string[];
  /** The share groups that the user may work for. It may also create and write their default dead-letter topics. */
  readonly shareGroups?: readonly string[];
  readonly transactionalIds?: readonly string[];
  /** The operations on the cluster itself. */
  readonly cluster?: readonly Acl["operation"][];
  /** Any other rules, such as those that deny or that name a host. Without `prefixed`, a final `*` makes the resource a prefix. */
  readonly acls?: readonly Omit<Acl, "principal">[];
}

/** The name `*` selects the default quota, as null does. */
export interface QuotaSetup extends QuotaTarget {
  /** Such as `{ producer_byte_rate: "10MB" }`. Null means no limit. */
  readonly limits: Readonly<Partial<Record<QuotaKind, number | string | null>>>;
}

/** The differences between a set-up and a cluster. */
export interface SetupPlan {
  /** The cluster's id. */
  readonly cluster: string;
  /** In the order in which they are made. */
  readonly changes: readonly SetupChange[];
  /** The differences that remain, because no change of the plan can remove them. */
  readonly skipped: readonly string[];
  /** What could not be compared or checked. */
  readonly warnings: readonly string[];
}

export interface SetupChange {
  readonly kind: "schema" | "topic" | "setting" | "partitions" | "defaults" | "group" | "quota" | "grant" | "revoke";
  /** The subject, the topic, the group, the target of the quota, or the principal. Empty for the defaults. */
  readonly name: string;
  /** The change as a line to print. */
  readonly text: string;
  /** Why the change needs a confirmation: it deletes records, moves keys, revokes a right of a user whom the set-up does not name, or may
   * lock out the caller or let everybody in. */
  readonly risk: string | null;
  readonly deletion?: DeletionEstimate;
  /** A line for each client that has used a right that this change revokes. Only Ottla tells. */
  readonly cutOff?: readonly string[];
}

/** `timeoutMs` limits each request. */
export interface SetupOptions extends CallOptions {
  /** From `setupRegistry()` of `@ottla/schemas`. Typed topics use the client's `schemaRegistry` by default. Null leaves schemas out. */
  readonly registry?: SetupRegistry | null | undefined;
}

export interface ApplyOptions extends SetupOptions {
  /** Accepts the risks of a plan from `planSetup`, and refuses to do anything that it does not show. `true` accepts every risk. */
  readonly confirm?: SetupPlan | boolean | undefined;
  /** Called after each change. */
  readonly onChange?: (change: SetupChange) => void;
}

/**
 * A set-up cannot be applied: it is for another cluster, needs a registry or has hidden topics (`mismatch`), the cluster or a rule
 * `refused` a change, a risk is `unconfirmed`, or the plan has `changed` since it was shown.
 */
export class SetupError extends Error {
  readonly reason: "mismatch" | "refused" | "unconfirmed" | "changed";
  readonly problems: readonly string[];
  /** If the plan was `refused`, the changes that it has besides. */
  readonly changes: readonly SetupChange[];

  constructor(reason: SetupError["reason"], problems: readonly string[], changes: readonly SetupChange[] = []) {
    const heading = {
      mismatch: "Cannot compare this set-up with the cluster",
      refused: "Cannot apply this set-up",
      unconfirmed: "This set-up needs a confirmation; pass the result of planSetup(), or true, as the option confirm",
      changed: "The cluster has changed since the plan was made; plan again. The plan does not show this",
    }[reason];
    super([`${heading}:`, ...problems].join("\n- "));
    this.name = "SetupError";
    this.reason = reason;
    this.problems = problems;
    this.changes = changes;
  }
}
