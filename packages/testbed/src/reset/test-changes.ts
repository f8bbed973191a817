import type { Admin, ConfigResource, QuotaChange } from "@ottla/client";
import type { BrokerCluster } from "../brokers/broker-cluster.ts";
import { healBrokers } from "./reset.ts";

/** One thing that an administrator can change: a topic's existence, a setting, a quota, an ACL or a user. */
interface Item {
  /** Tells whether the item has changed. */
  readonly value: string;
  /** Gives the item this value again. Absent if that cannot be done. */
  readonly restore?: () => Promise<unknown>;
  /** Absent for what stays when a test has added it. */
  readonly remove?: () => Promise<unknown>;
  /** The key of the item that this one is part of. */
  readonly partOf?: string;
}

/** The requests that can change an item, in either protocol. */
const ADMINISTERING = /^(?:(?:incremental)?alter|deleteTopics$|(?:create|delete)Acls$)/i;

type Snapshot = ReadonlyMap<string, Item>;

/** Undoes what a test has administered. What is set up between tests, as in a `beforeAll` hook, stays. */
export class TestChanges {
  readonly #cluster: BrokerCluster;
  #atStart: Snapshot | null = null;
  #atEnd: Snapshot | null = null;
  /** Reading these takes much of a reset, so they are kept until a client administers something. */
  #clusterItems: Items | null = null;

  constructor(cluster: BrokerCluster) {
    this.#cluster = cluster;
  }

  /** Without this call, a test lasts until the next one starts. */
  async endTest(): Promise<void> {
    if (!this.#wasAdministered) {
      // Brokers that are down stay down: a service that is stopped after the last test should not meet one that restarts.
      this.#atStart = null;
      return;
    }
    await healBrokers(this.#cluster);
    this.#atEnd = await snapshot(this.#cluster);
  }

  /** Undoes the changes of the previous test. */
  async undo(): Promise<void> {
    const before = this.#atStart;
    if (before === null || !this.#wasAdministered) return;
    const now = await snapshot(this.#cluster);
    const after = this.#atEnd ?? now;
    for (const key of new Set([...before.keys(), ...after.keys()])) {
      const [old, left, present] = [before.get(key), after.get(key), now.get(key)];
      // The second case: a hook has already cleaned up.
      if (old?.value === left?.value || left?.value !== present?.value) continue;
      if (old !== undefined) await old.restore?.();
      else if (left?.partOf === undefined || before.has(left.partOf)) await left?.remove?.();
    }
  }

  async startTest(): Promise<void> {
    if (this.#wasAdministered) this.#clusterItems = null;
    this.#cluster.requestNames.clear();
    this.#clusterItems ??= await clusterItems(this.#cluster);
    this.#atStart = await snapshot(this.#cluster, this.#clusterItems);
    this.#atEnd = null;
  }

  get #wasAdministered(): boolean {
    return [...this.#cluster.requestNames].some((name) => ADMINISTERING.test(name));
  }
}

/** Topics come first, so that a deleted one exists again when its settings are restored. */
async function snapshot(cluster: BrokerCluster, known?: Items): Promise<Snapshot> {
  const parts = await Promise.all([topicItems(cluster.ottla.admin()), known ? Promise.resolve(known) : clusterItems(cluster)]);
  return new Map(parts.flat());
}

/** The items that belong to no topic. */
async function clusterItems({ ottla, brokers }: BrokerCluster): Promise<Items> {
  const admin = ottla.admin();
  const nodes: ConfigResource[] = [{ broker: "default" }, ...brokers.map(({ nodeId }) => ({ broker: nodeId }))];
  return (await Promise.all([settingItems(admin, nodes), quotaItems(admin), aclItems(admin), userItems(admin)])).flat();
}

type Items = (readonly [key: string, item: Item])[];

async function topicItems(admin: Admin): Promise<Items> {
  const topics = await admin.describeTopics();
  const existing: Items = topics.map(({ name, partitions }) => {
    const topic = { name, assignments: partitions.map(({ replicas }) => replicas) };
    return [keyOf({ topic: name }), { value: "exists", restore: () => admin.createTopic(topic, { ifNotExists: true }) }];
  });
  const resources = topics.map(({ name }) => ({ topic: name }));
  return [...existing, ...(await settingItems(admin, resources))];
}

async function settingItems(admin: Admin, resources: readonly ConfigResource[]): Promise<Items> {
  const described = resources.length === 0 ? [] : await admin.describeConfigs(resources);
  return described.flatMap(({ resource, configs }) =>
    configs.flatMap(({ name, value, source }): Items => {
      if (value === null || source !== ("topic" in resource ? "topic" : "broker")) return [];
      const set = (to: string | null): Promise<void> => admin.alterConfigs([{ resource, set: { [name]: to } }]);
      const item = { value, restore: () => set(value), remove: () => set(null) };
      return [[keyOf([resource, name]), "topic" in resource ? { ...item, partOf: keyOf(resource) } : item]];
    }),
  );
}

async function quotaItems(admin: Admin): Promise<Items> {
  return (await admin.listQuotas()).flatMap(({ limits, ...target }) =>
    Object.entries(limits).map(([kind, limit]) => {
      const set = (to: number | null): Promise<void> => admin.alterQuotas([{ ...target, limits: { [kind]: to } } satisfies QuotaChange]);
      return [keyOf({ quota: target, kind }), { value: String(limit), restore: () => set(limit), remove: () => set(null) }] as const;
    }),
  );
}

async function aclItems(admin: Admin): Promise<Items> {
  return (await admin.describeAcls()).acls.map((acl) => [
    keyOf({ acl }),
    { value: "exists", restore: () => admin.createAcls([acl], { force: true }), remove: () => admin.deleteAcls([acl], { force: true }) },
  ]);
}

/** A deleted user cannot be restored, because the cluster does not tell passwords. */
async function userItems(admin: Admin): Promise<Items> {
  return (await admin.listUsers()).map(({ name }) => [keyOf({ user: name }), { value: "exists", remove: () => admin.deleteUsers([name]) }]);
}

function keyOf(identity: object): string {
  return JSON.stringify(identity);
}
