// The console's views that only need to be opened. Each bare page asks the cluster for the main table of its view.
import type { Admin } from "@ottla/client";
import { opening, table, type View } from "./console.ts";
import { call } from "./http.ts";
import { work } from "./jobs.ts";
import { register } from "./registry.ts";
import { counted } from "./streams.ts";
import type { Entry, Trial } from "./trial.ts";

type Rows = readonly (readonly unknown[])[];

/** How many rows of a long table the console shows on one page. */
const PAGE_SIZE = 25;
const SMALL = [100] as const;
const LARGE = [20_000] as const;

function view(route: string, shown: RegExp, rows: () => Promise<Rows>): View {
  return { route, shown, render: async () => table(await rows()) };
}

function withoutTopic(name: string, prepare: (trial: Trial) => Promise<View>): Entry {
  return { ...opening(name, [1], prepare), ignoresPartitions: true };
}

async function brokerId({ ottla }: Trial): Promise<number> {
  return (await ottla.admin().describeCluster()).controllerId;
}

async function lags(admin: Admin, groups: readonly string[]): Promise<Rows> {
  return (await admin.groupLag(groups)).map(({ group, topic, partition, lag }) => [group, topic, partition, lag]);
}

async function consumerGroups(admin: Admin): Promise<string[]> {
  return (await admin.listGroups()).flatMap(({ group, type }) => (type === "share" ? [] : group)).sort();
}

async function settings(admin: Admin, resource: { topic: string } | { broker: number }): Promise<Rows> {
  return (await admin.describeConfigs([resource])).flatMap(({ configs }) => configs.map(({ name, value }) => [name, value]));
}

async function changes(admin: Admin, topic: string): Promise<Rows> {
  const found = await admin.describeChanges({ topic, limit: PAGE_SIZE });
  return found.map(({ user, resourceType, resource, item }) => [user, `${resourceType} ${resource}`, item]);
}

export const consoleViews: Entry[] = [
  opening("the cluster", LARGE, ({ ottla }) =>
    view("", /Broker \d+/, async () =>
      (await ottla.admin().describeHealth()).brokers.map(({ nodeId, replicas, sizeBytes }) => [`Broker ${nodeId}`, replicas, sizeBytes]),
    ),
  ),
  opening("a broker", LARGE, async (trial) =>
    view(`brokers/${await brokerId(trial)}`, /(?<=-\d+\s+)leader/, async () =>
      (await trial.ottla.admin().describeLogDirs())
        .flatMap(({ partitions }) => partitions.map(({ topic, partition, sizeBytes }) => [`${topic}-${partition}`, "leader", sizeBytes]))
        .slice(0, PAGE_SIZE),
    ),
  ),
  withoutTopic("a broker's settings", async (trial) => {
    const broker = await brokerId(trial);
    return view(`brokers/${broker}/settings`, /http\.api\.enable/, () => settings(trial.ottla.admin(), { broker }));
  }),
  opening("the changes", SMALL, (trial) =>
    trial.topic().then(() => view("changes", /topic trial/, () => changes(trial.ottla.admin(), ""))),
  ),
  opening("a topic's changes", SMALL, async (trial) => {
    const topic = await trial.topic();
    return view(`topics/${topic}/changes`, /topic trial/, () => changes(trial.ottla.admin(), topic));
  }),
  // The pattern finds the end offset of partition 0, behind its leader, its replicas, those in sync and its start offset.
  opening("a topic's partitions", LARGE, (trial, topic) =>
    view(`topics/${topic}/partitions`, /(?<=^0\s+(?:\d+\s+){3}0\s+)[\d,]+/m, async () => {
      const admin = trial.ottla.admin();
      const [[described], ends] = await Promise.all([
        admin.describeTopics([topic]),
        admin.listOffsets(trial.partitionsOf(topic).map((each) => ({ ...each, at: "latest" }))),
      ]);
      return (described?.partitions ?? []).map(({ partition, leader, replicas, inSyncReplicas }) => [
        partition,
        leader,
        replicas,
        inSyncReplicas,
        0,
        ends[partition]?.offset.toLocaleString("en"),
      ]);
    }),
  ),
  opening("a topic's groups", LARGE, async (trial, topic) => {
    const admin = trial.ottla.admin();
    await trial.groupBehind(topic);
    return view(`topics/${topic}/groups`, /trial(?=-\d)/, async () => {
      const all = await admin.groupLag(await consumerGroups(admin));
      return [...new Set(all.flatMap((each) => (each.topic === topic ? each.group : [])))].map((group) => [group]);
    });
  }),
  opening("a topic's clients", SMALL, async (trial, topic) => {
    await Array.fromAsync(trial.client({ clientId: "invoicing" }).consumer({ assign: [topic], until: "end" }));
    return view(`topics/${topic}/clients`, /invoicing/, async () =>
      (await trial.ottla.admin().describeTopicClients(topic)).clients.map(({ clientId, role, host }) => [clientId, role, host]),
    );
  }),
  opening("a topic's settings", SMALL, ({ ottla }, topic) =>
    view(`topics/${topic}/settings`, /retention\.ms/, () => settings(ottla.admin(), { topic })),
  ),
  opening("the groups", LARGE, async (trial, topic) => {
    const admin = trial.ottla.admin();
    // The name puts the group on the first page, whichever groups other entries have left.
    await trial.groupBehind(topic, `a-${trial.id}`);
    return view("groups", /timed(?=-\d)/, async () => {
      const all = await admin.groupLag((await consumerGroups(admin)).slice(0, 2 * PAGE_SIZE));
      return [...new Map(all.map((each) => [each.group, each.topic]))];
    });
  }),
  opening("a share group", SMALL, async (trial, topic) => {
    await work(trial, topic, {}, () => {});
    return view(`groups/${trial.id}`, /timed-\d+-\d+(?=\/\d)/, async () =>
      (await trial.ottla.admin().shareProgress(trial.id)).map(({ partition, left }) => [`${topic}/${partition}`, left]),
    );
  }),
  opening("the programs", SMALL, async (trial) => {
    const admin = trial.ottla.admin();
    await counted(trial);
    return view("programs", /trial(?=-\d)/, async () => {
      const [groups, topics] = await Promise.all([consumerGroups(admin), admin.listTopics()]);
      const all = await admin.groupLag(groups.filter((group) => topics.includes(`${group}-program`)));
      return [...new Map(all.map(({ group, lag }) => [group, lag]))];
    });
  }),
  // The pattern finds the name of the program's input.
  opening("a program", SMALL, (trial) =>
    counted(trial).then(() => view(`programs/${trial.id}`, /trial(?=-\d+-0\b)/, () => lags(trial.ottla.admin(), [trial.id]))),
  ),
  opening("the transactions", SMALL, async (trial) => {
    const [topic, written, ended] = [await trial.topic(), Promise.withResolvers<unknown>(), Promise.withResolvers<void>()];
    const committed = trial.ottla.producer({ transactionalId: trial.id }).transaction(async (tx) => {
      written.resolve(await tx.sendAll(topic, trial.records()));
      await ended.promise;
    });
    trial.defer(() => (ended.resolve(), committed));
    await Promise.race([written.promise, committed]);
    return view("transactions", /ongoing/, async () =>
      (await trial.ottla.admin().listTransactions({ unfinished: true })).map(({ transactionalId, state }) => [transactionalId, state]),
    );
  }),
  // The subjects are named "a-…" so that they sort onto the first page. The pattern matches once every row shows its compatibility level.
  withoutTopic("the schemas", async ({ url }) => {
    const registry = `${url}/registry`;
    for (let at = 0; at < PAGE_SIZE; at++) await register(registry, `a-${at}`, "first");
    return view("schemas", new RegExp(`BACKWARD(?=(?:[^B]+BACKWARD){${PAGE_SIZE - 1}})`), async () => {
      const subjects: string[] = JSON.parse(await call(`${registry}/subjects`));
      const row = async (subject: string): Promise<unknown[]> => [
        subject,
        JSON.parse(await call(`${registry}/subjects/${subject}/versions/latest`)).version,
        JSON.parse(await call(`${registry}/config/${subject}?defaultToGlobal=true`)).compatibilityLevel,
      ];
      return Promise.all(subjects.sort().slice(0, PAGE_SIZE).map(row));
    });
  }),
  withoutTopic("two versions of a schema", async ({ url, id }) => {
    for (const version of ["first", "second"]) await register(`${url}/registry`, id, version);
    return view(`schemas/${id}?version=2&from=1`, /second/, () =>
      Promise.all([1, 2].map(async (version) => [await call(`${url}/registry/subjects/${id}/versions/${version}`)])),
    );
  }),
  withoutTopic("access", async (trial) => {
    const admin = trial.ottla.admin();
    const limit = (bytes: number | null): Promise<void> =>
      admin.alterQuotas([{ clientId: trial.id, limits: { producer_byte_rate: bytes } }]);
    await limit(1_000_000);
    trial.defer(() => limit(null));
    return view("access", /client trial/, async () => {
      const [{ acls }, users, quotas] = await Promise.all([admin.describeAcls(), admin.listUsers(), admin.listQuotas()]);
      return [acls.map(({ principal }) => principal), users.map(({ name }) => name), quotas.map(({ clientId }) => `client ${clientId}`)];
    });
  }),
];
