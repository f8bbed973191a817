// An ACL or user that only the target has was either removed in the source or added by the target's operator. To tell which, the mirror
// keeps a list of the source's ACLs and users in an internal topic of the target (docs/internals/formats/mirror.md).
import type { Acl, AclDescription } from "@ottla/client";
import { asBuffer } from "@ottla/runtime";
import { recordsOfTopic } from "./records/decode.ts";
import type { Route } from "./route.ts";
import { hasFinishedTopics } from "./topics/finished.ts";
import type { Pair } from "./topics/pairs.ts";

const ACCESS_TOPIC = "__ottla_mirror_access";

/** What the source is known to have had. Each instance serves one round of the mirror. */
export class Revocations {
  readonly #route: Route;
  readonly #pairs: readonly Pair[];
  readonly #known: Set<string>;
  /** The principals that keep their ACLs and passwords: the mirror's user, and the target's own administrators. */
  readonly #kept: ReadonlySet<string>;
  readonly #isOwnAdministration: (acl: Required<Acl>) => boolean;

  private constructor(route: Route, pairs: readonly Pair[], known: Set<string>, inTarget: AclDescription, caller: string) {
    this.#route = route;
    this.#pairs = pairs;
    this.#known = known;
    const own = inTarget.acls.filter((acl) => isAdministration(acl) && !known.has(this.#aclKey(acl)));
    const ownKeys = new Set(own.map((acl) => this.#aclKey(acl)));
    this.#isOwnAdministration = (acl) => ownKeys.has(this.#aclKey(acl));
    this.#kept = new Set([caller, ...inTarget.superUsers, ...own.map(({ principal }) => principal)]);
  }

  /** Call this before the source is listed. Otherwise an entry that another mirror adds in between would look removed. */
  static async read(route: Route, pairs: readonly Pair[]): Promise<Revocations> {
    const { target } = route;
    const inTarget = await target.admin.describeAcls({}, target.limits);
    const question = { principal: "", operation: "alter", resourceType: "cluster", resource: "kafka-cluster" } as const;
    const { caller = "" } = await target.admin.explainAccess(question, target.limits);
    const known = new Set<string>();
    if (target.topicNames.includes(ACCESS_TOPIC))
      for await (const { key, value } of recordsOfTopic(target, ACCESS_TOPIC))
        if (key !== null) known[value === null ? "delete" : "add"](asBuffer(key).toString());
    return new Revocations(route, pairs, known, inTarget, caller);
  }

  /** Call this before the ACLs are copied, so that the target never has a copy that the list lacks. */
  async rememberAcls(inSource: readonly Required<Acl>[]): Promise<void> {
    await this.#remember(inSource.filter((acl) => !this.#isOwnAdministration(acl)).map((acl) => this.#aclKey(acl)));
  }

  /** @returns the ACLs that were deleted in the target */
  async revokeAcls(inSource: readonly Required<Acl>[], inTarget: readonly Required<Acl>[]): Promise<Required<Acl>[]> {
    const { admin, limits } = this.#route.target;
    const candidates = inTarget.filter(({ principal }) => !this.#kept.has(principal));
    // Allow rules go first, so that none is ever in force without the deny rules that restricted it.
    const ordered = candidates.toSorted((a, b) => Number(a.deny) - Number(b.deny));
    const remove = (acl: Required<Acl>): Promise<unknown> => admin.deleteAcls([acl], limits);
    return await this.#revoke("acl", inSource, ordered, (acl) => this.#aclKey(acl), remove);
  }

  /** @returns the names of the users that were deleted in the target */
  async followUsers(inSource: readonly string[], inTarget: readonly string[]): Promise<string[]> {
    const { admin, limits } = this.#route.target;
    const keyOf = (name: string): string => this.#key("user", name);
    await this.#remember(inSource.map(keyOf));
    const candidates = inTarget.filter((name) => !this.#kept.has(`User:${name}`));
    return await this.#revoke("user", inSource, candidates, keyOf, (name) => admin.deleteUsers([name], limits));
  }

  async #revoke<T>(
    kind: "acl" | "user",
    inSource: readonly T[],
    candidates: readonly T[],
    keyOf: (item: T) => string,
    remove: (item: T) => Promise<unknown>,
  ): Promise<T[]> {
    const current = new Set(inSource.map(keyOf));
    const prefix = this.#key(kind).slice(0, -"]".length);
    const gone = new Set([...this.#known].filter((key) => key.startsWith(prefix) && !current.has(key)));
    if (gone.size === 0) return [];
    // Applications that have moved to the target need their permissions there, also after somebody has tidied up the source.
    const revoked = (await hasFinishedTopics(this.#route.target, this.#pairs)) ? [] : candidates.filter((item) => gone.has(keyOf(item)));
    for (const item of revoked) await remove(item);
    await this.#write([...gone], null);
    return revoked;
  }

  async #remember(keys: readonly string[]): Promise<void> {
    const added = keys.filter((key) => !this.#known.has(key));
    if (added.length === 0) return;
    const configs = { "cleanup.policy": "compact", "remote.storage.enable": "false" };
    await this.#route.target.createTopicIfMissing(ACCESS_TOPIC, 1, configs);
    await this.#write(added, "1");
  }

  async #write(keys: readonly string[], value: string | null): Promise<void> {
    const { ottla, limits } = this.#route.target;
    await using producer = ottla.producer();
    const records = keys.map((key) => ({ key, value }));
    await producer.sendAll(ACCESS_TOPIC, records, limits);
  }

  #aclKey({ principal, host, operation, resourceType, resource, prefixed, deny }: Required<Acl>): string {
    return this.#key("acl", principal, host, operation, resourceType, resource, prefixed, deny);
  }

  /** Has the source's cluster id, so that an empty cluster which replaces a lost source revokes nothing. */
  #key(...parts: readonly (string | boolean)[]): string {
    return JSON.stringify([this.#route.source.clusterId, ...parts]);
  }
}

function isAdministration({ deny, operation, resourceType, principal }: Required<Acl>): boolean {
  return !deny && resourceType === "cluster" && (operation === "alter" || operation === "all") && principal !== "User:*";
}
