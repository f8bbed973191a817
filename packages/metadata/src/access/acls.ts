import { ALL_OPERATIONS, accessOperations, WILDCARD_PRINCIPAL, WILDCARD, type pb } from "@ottla/protocol";
import { getOrCreate, pushTo } from "@ottla/runtime";
import { contains, parseAddress, parseNetwork, type Network } from "./hosts.ts";
import { exactAcl, matchesFilter } from "./filter.ts";
import { ResourcePatternMap } from "./patterns.ts";

/**
 * A principal that wants to perform an operation on a resource. The operation and the type of the resource are numbers, as in
 * {@link pb.Acl}.
 */
export interface AuthorizationRequest {
  readonly principal: string;
  /** A second principal name of the same client. ACLs for either name apply to it. */
  readonly alias?: string | undefined;
  /** The client's address. */
  readonly host: string;
  readonly operation: number;
  readonly resourceType: number;
  readonly resource: string;
}

interface Rule {
  readonly acl: pb.Acl;
  /** The parsed host of the ACL. Null if the host is the wildcard, or if it is not a valid address and so matches no client. */
  readonly network: Network | null;
}

const { read, write, delete: remove, alter, alterConfigs, describe, describeConfigs } = accessOperations;
/**
 * For each operation, the operations that imply it: allowing `read` also allows `describe`. A deny rule implies nothing: denying `read`
 * does not deny `describe`.
 */
const impliedBy: ReadonlyMap<number, readonly number[]> = new Map([
  [describe, [read, write, remove, alter]],
  [describeConfigs, [alterConfigs]],
]);

/** The ACLs of the cluster, also called rules, indexed for authorization checks. */
export class Acls {
  readonly #rules = new Map<string, pb.Acl>();
  /** The rules by resource type, then by resource name pattern, then by principal. */
  readonly #index = new Map<number, ResourcePatternMap<Map<string, Rule[]>>>();
  /** How many rules name each principal. */
  readonly #counts = new Map<string, number>();
  #version = 0;

  set(acl: pb.Acl): void {
    // Removes an identical rule, if there is one. `delete` always increments `#version`, so this method need not.
    this.delete(acl);
    this.#rules.set(aclKey(acl), acl);
    this.#counts.set(acl.principal, (this.#counts.get(acl.principal) ?? 0) + 1);
    const patterns = getOrCreate(this.#index, acl.resourceType, () => new ResourcePatternMap<Map<string, Rule[]>>());
    const byPrincipal = patterns.get(acl.resource, acl.prefixed) ?? new Map<string, Rule[]>();
    patterns.set(acl.resource, acl.prefixed, byPrincipal);
    const rule = { acl, network: acl.host === WILDCARD ? null : parseNetwork(acl.host) };
    pushTo(byPrincipal, acl.principal, rule);
  }

  delete(acl: pb.Acl): void {
    const key = aclKey(acl);
    this.#version++;
    if (!this.#rules.delete(key)) return;
    const remainingCount = (this.#counts.get(acl.principal) ?? 0) - 1;
    if (remainingCount > 0) this.#counts.set(acl.principal, remainingCount);
    else this.#counts.delete(acl.principal);
    const patterns = this.#index.get(acl.resourceType);
    const byPrincipal = patterns?.get(acl.resource, acl.prefixed);
    const remainingRules = byPrincipal?.get(acl.principal)?.filter((rule) => aclKey(rule.acl) !== key) ?? [];
    if (remainingRules.length > 0) byPrincipal?.set(acl.principal, remainingRules);
    else byPrincipal?.delete(acl.principal);
    if (byPrincipal?.size === 0) patterns?.delete(acl.resource, acl.prefixed);
  }

  all(): Iterable<pb.Acl> {
    return this.#rules.values();
  }

  /** Whether any rule is about this principal. */
  hasRulesFor(principal: string): boolean {
    return this.#counts.has(principal);
  }

  has(acl: pb.Acl): boolean {
    return this.#rules.has(aclKey(acl));
  }

  /** The rules that match a filter. A filter that specifies every field takes one lookup instead of a scan. */
  matching(filter: pb.AclFilter): pb.Acl[] {
    const exact = exactAcl(filter);
    if (exact === null) return [...this.all()].filter((acl) => matchesFilter(filter, acl));
    const found = this.#rules.get(aclKey(exact));
    return found === undefined ? [] : [found];
  }

  get size(): number {
    return this.#rules.size;
  }

  /** A counter that increases with every change. */
  get version(): number {
    return this.#version;
  }

  /** The rule that decides: a matching deny rule if there is one, else a matching allow rule.
   * @returns null if the resource has no rules at all; undefined if it has rules, but none for this client and operation */
  find(request: AuthorizationRequest): pb.Acl | undefined | null {
    const { host, operation, resourceType, resource } = request;
    const matching = this.#index.get(resourceType)?.matching(resource) ?? [];
    if (matching.length === 0) return null;
    const principals = principalsOf(request);
    // The client's address is parsed only when a rule names a host. undefined: not parsed yet. null: not a valid address.
    let address: ReturnType<typeof parseAddress> | undefined;
    let allowing: pb.Acl | undefined;
    for (const byPrincipal of matching)
      for (const name of principals)
        for (const { acl, network } of byPrincipal.get(name) ?? []) {
          if (!coversOperation(acl, operation)) continue;
          if (acl.host !== WILDCARD) {
            if (address === undefined) address = parseAddress(host);
            if (network === null || address === null || !contains(network, address)) continue;
          }
          if (acl.deny) return acl;
          allowing ??= acl;
        }
    return allowing;
  }
}

/** The principals whose rules apply to the client: its own names and the wildcard principal. */
export function principalsOf({ principal, alias }: Pick<AuthorizationRequest, "principal" | "alias">): readonly string[] {
  if (principal === WILDCARD_PRINCIPAL) return [WILDCARD_PRINCIPAL];
  return alias === undefined ? [principal, WILDCARD_PRINCIPAL] : [principal, alias, WILDCARD_PRINCIPAL];
}

/** Whether the rule applies to the operation: it names the operation or ALL, or it allows an operation that implies it. */
export function coversOperation(acl: pb.Acl, operation: number): boolean {
  if (acl.operation === operation || acl.operation === ALL_OPERATIONS) return true;
  return !acl.deny && impliedBy.get(operation)?.includes(acl.operation) === true;
}

/** The key of a rule, made of all its fields, so that identical rules are stored once. */
export function aclKey({ resourceType, resource, prefixed, principal, host, operation, deny }: pb.Acl): string {
  return JSON.stringify([resourceType, prefixed, resource, principal, host, operation, deny]);
}
