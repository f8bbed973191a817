// An ACL or user that only the target has was either removed in the source or added by the target's operator. To tell which, the mirror
// keeps a list of the source's ACLs and users in an internal topic of the target (docs/internals/formats/mirror.md).
import type { Acl, AclDescription } from "@ottla/client";
import { asBuffer } from "@ottla/runtime";
import { comparePasswords, type SeenPasswords } from "./passwords.ts";
import { recordsOfTopic } from "./records/decode.ts";
import type { Route } from "./route.ts";
import { hasFinishedTopics } from "./topics/finished.ts";
import type { Pair } from "./topics/pairs.ts";

const ACCESS_TOPIC = "__ottla_mirror_access";

/** The id of each user's password, by the user's name. */
export type Users = ReadonlyMap<string, string>;

/** What the source is known to have had. Each instance serves one round of the mirror. */
export class Revocations {
  readonly #route: Route;
  readonly #pairs: readonly Pair[];
  /** The records of the topic. */
  readonly #known: ReadonlyMap<string, string>;
  /** The principals that keep their ACLs and passwords: the mirror's user, and the target's own administrators. */
  readonly #kept: ReadonlySet<string>;
  readonly #isOwnAdministration: (acl: Required<Acl>) => boolean;

  private constructor(route: Route, pairs: readonly Pair[], known: Map<string, string>, inTarget: AclDescription, caller: string) {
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
    const known = new Map<string, string>();
    if (target.topicNames.includes(ACCESS_TOPIC))
      for await (const { key, value } of recordsOfTopic(target, ACCESS_TOPIC)) {
        if (key === null) continue;
        if (value === null) known.delete(asBuffer(key).toString());
        else known.set(asBuffer(key).toString(), asBuffer(value).toString());
      }
    return new Revocations(route, pairs, known, inTarget, caller);
  }

  /** Call this before the ACLs are copied, so that the target never has a copy that the list lacks. */
  async rememberAcls(inSource: readonly Required<Acl>[]): Promise<void> {
    await this.#remember(inSource.filter((acl) => !this.#isOwnAdministration(acl)).map((acl) => ({ key: this.#aclKey(acl), value: "1" })));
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
  async revokeUsers(inSource: Users, inTarget: Users): Promise<string[]> {
    const { admin, limits } = this.#route.target;
    const candidates = [...inTarget.keys()].filter((name) => !this.#kept.has(`User:${name}`));
    const keyOf = (name: string): string => this.#key("user", name);
    return await this.#revoke("user", [...inSource.keys()], candidates, keyOf, (name) => admin.deleteUsers([name], limits));
  }

  /** Remembers the source's users, and deletes in the target those whose password has changed only in the source.
   * @returns the names of the deleted users, and of those that keep an outdated password */
  async revokePasswords(inSource: Users, inTarget: Users): Promise<{ deleted: string[]; kept: string[] }> {
    const { target } = this.#route;
    const outdated: string[] = [];
    const records: { key: string; value: string }[] = [];
    for (const [name, source] of inSource) {
      const key = this.#key("user", name);
      const stored = this.#known.get(key);
      const seen = stored === undefined ? undefined : (JSON.parse(stored) as SeenPasswords);
      const result = comparePasswords(seen, { source, target: inTarget.get(name) ?? "" }, target.clock.wallMs());
      if (result === "outdated") outdated.push(name);
      else records.push({ key, value: JSON.stringify(result) });
    }
    await this.#remember(records);
    if (outdated.length === 0 || (await hasFinishedTopics(target, this.#pairs))) return { deleted: [], kept: outdated };
    const { deleted = [], kept = [] } = Object.groupBy(outdated, (name) => (this.#kept.has(`User:${name}`) ? "kept" : "deleted"));
    for (const name of deleted) await target.admin.deleteUsers([name], target.limits);
    return { deleted, kept };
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
    const gone = new Set([...this.#known.keys()].filter((key) => key.startsWith(prefix) && !current.has(key)));
    if (gone.size === 0) return [];
    // Applications that have moved to the target need their permissions there, also after somebody has tidied up the source.
    const revoked = (await hasFinishedTopics(this.#route.target, this.#pairs)) ? [] : candidates.filter((item) => gone.has(keyOf(item)));
    for (const item of revoked) await remove(item);
    await this.#write([...gone].map((key) => ({ key, value: null })));
    return revoked;
  }

  async #remember(records: readonly { key: string; value: string }[]): Promise<void> {
    const changed = records.filter(({ key, value }) => this.#known.get(key) !== value);
    if (changed.length === 0) return;
    const configs = { "cleanup.policy": "compact", "remote.storage.enable": "false" };
    await this.#route.target.createTopicIfMissing(ACCESS_TOPIC, 1, configs);
    await this.#write(changed);
  }

  async #write(records: readonly { key: string; value: string | null }[]): Promise<void> {
    const { ottla, limits } = this.#route.target;
    await using producer = ottla.producer();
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
