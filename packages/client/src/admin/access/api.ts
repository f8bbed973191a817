import type { AccessOperation, QuotaKind, ResourceType } from "@ottla/protocol";

/** An access rule (ACL), with Kafka's names for operations and resource types. A rule that denies wins over all that allow. */
export interface Acl {
  /** `User:alice`, or `User:*` for everybody. */
  readonly principal: string;
  readonly operation: AccessOperation | "all";
  readonly resourceType: ResourceType;
  /** `*` matches every resource of the type. The cluster is called `kafka-cluster`. */
  readonly resource: string;
  /** Whether the rule applies to every name that begins with `resource`. By default it applies only to that exact name. */
  readonly prefixed?: boolean;
  /** An address, or a network such as `10.0.0.0/8`. By default `*`, for every address. */
  readonly host?: string;
  /** Whether the rule denies access, even if other rules allow it. */
  readonly deny?: boolean;
}

/** Matches the rules that have all the given field values. An empty filter matches all rules. */
export interface AclFilter extends Partial<Acl> {
  /** Matches every rule that applies to `resource`, including prefix rules and wildcard rules. */
  readonly concerning?: boolean;
}

export interface AclDescription {
  /** Whether the rules are in force (authorizer.class.name). If not, every client may do everything. */
  readonly enabled: boolean;
  /** The principals that may do everything, whatever the rules say. */
  readonly superUsers: readonly string[];
  readonly acls: readonly Required<Acl>[];
}

/** The input of `Admin.explainAccess`: may this principal perform this operation on this resource? */
export interface AccessQuestion extends Pick<Acl, "principal" | "resourceType" | "resource"> {
  readonly operation: AccessOperation;
  /** The client's address. By default only rules for every address count. */
  readonly host?: string;
}

export interface AccessExplanation {
  readonly allowed: boolean;
  /** The reason as a sentence. For a refusal it names the command that would grant the access. */
  readonly reason: string;
  /** The rule that decided, null when none did. */
  readonly acl: Required<Acl> | null;
  /** The principal of this client, if the question has an empty one. */
  readonly caller?: string;
}

/**
 * The entity that a quota applies to: a user, a client id, a user with a client id, or an IP address. Null means the default quota, which
 * applies to every entity without a quota of its own.
 */
export interface QuotaTarget {
  readonly user?: string | null;
  readonly clientId?: string | null;
  readonly ip?: string | null;
}

/** The limits of one target. Each broker slows down clients that exceed them. */
export interface Quota extends QuotaTarget {
  readonly limits: Readonly<Partial<Record<QuotaKind, number>>>;
}

export interface QuotaChange extends QuotaTarget {
  /** Null removes the limit; limits that are not listed stay unchanged. */
  readonly limits: Readonly<Partial<Record<QuotaKind, number | null>>>;
}

/** A user with a password. */
export interface User {
  readonly name: string;
  /** The SCRAM mechanisms with which the user can authenticate, and the iteration count of each. */
  readonly mechanisms: readonly { readonly name: string; readonly iterations: number }[];
}

export interface UserPassword {
  readonly name: string;
  readonly password: string;
  /** The SCRAM iteration count, 4096 to 16384; 4096 by default. */
  readonly iterations?: number;
}
