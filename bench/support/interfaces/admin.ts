import kafkajs from "kafkajs";
import type { Entry, Side, Trial } from "./trial.ts";

/** The input is a number of topics. */
function creates(prepare: (trial: Trial, names: string[]) => Promise<() => Promise<unknown>>): Side {
  return async (trial) => {
    const names = Array.from({ length: trial.count }, (_, at) => `${trial.id}-${at}`);
    await trial.time(await prepare(trial, names));
    trial.defer(() => trial.ottla.admin().deleteTopics(names));
    return (await trial.ottla.admin().describeTopics(names)).map(({ partitions }) => String(partitions.length));
  };
}

/** The input is a number of calls. */
export function asks(prepare: (trial: Trial, topic: string) => Promise<() => Promise<unknown>>): Side {
  return async (trial) => {
    const ask = await prepare(trial, await trial.input());
    const answers: string[] = [];
    await trial.time(async () => {
      for (let call = 0; call < trial.count; call++) answers.push(String(await ask()));
    });
    return answers;
  };
}

const createTopics = creates(
  async ({ ottla, partitions }, names) =>
    () =>
      ottla.admin().createTopics(names.map((name) => ({ name, partitions }))),
);

function trims(prepare: (trial: Trial, topic: string) => Promise<() => Promise<unknown>>): Side {
  return async (trial) => {
    const topic = await trial.topic();
    await trial.ottla.producer().sendAll(topic, trial.records());
    await trial.time(await prepare(trial, topic));
    return [`${(await trial.stored(topic)).length} records are left`];
  };
}

/** The input is a number of changes. */
function alters(prepare: (trial: Trial, topic: string) => Promise<(retentionMs: string) => Promise<unknown>>): Side {
  return async (trial) => {
    const topic = await trial.topic();
    const alter = await prepare(trial, topic);
    await trial.time(async () => {
      for (let days = 1; days <= trial.count; days++) await alter(String(days * 86_400_000));
    });
    return configsOf(trial, topic);
  };
}

export async function configsOf({ ottla }: Trial, topic: string): Promise<string[]> {
  return (await ottla.admin().describeConfigs([{ topic }])).flatMap(({ configs }) => configs.map(({ name, value }) => `${name}=${value}`));
}

export function totalLag(partitions: readonly { readonly lag: number | null }[]): number {
  return partitions.reduce((sum, { lag }) => sum + (lag ?? 0), 0);
}

const endOffsets = asks(async (trial, topic) => async () => {
  const ends = await trial.ottla.admin().listOffsets(trial.partitionsOf(topic).map((each) => ({ ...each, at: "latest" })));
  return ends.reduce((sum, end) => sum + end.offset, 0);
});

export const admin: Entry[] = [
  {
    name: "admin: createTopics",
    beside: "kafkajs",
    counts: [1, 5],
    ours: createTopics,
    plain: creates(async (trial, names) => {
      const client = await trial.connected(trial.kafkajs().admin());
      return () => client.createTopics({ topics: names.map((topic) => ({ topic, numPartitions: trial.partitions })) });
    }),
  },
  {
    name: "admin: apply",
    beside: "createTopics",
    counts: [1, 5],
    ours: creates(
      async ({ ottla, partitions }, names) =>
        () =>
          ottla.admin().apply({ topics: names.map((name) => ({ name, partitions })) }),
    ),
    plain: createTopics,
  },
  {
    name: "admin: describeTopics",
    beside: "kafkajs",
    counts: [10, 100],
    ours: asks(
      async ({ ottla }, topic) =>
        async () =>
          (await ottla.admin().describeTopics([topic]))[0]?.partitions.length,
    ),
    plain: asks(async (trial, topic) => {
      const client = await trial.connected(trial.kafkajs().admin());
      return async () => (await client.fetchTopicMetadata({ topics: [topic] })).topics[0]?.partitions.length;
    }),
  },
  {
    name: "admin: listOffsets",
    beside: "kafkajs",
    counts: [10, 100],
    ours: endOffsets,
    plain: asks(async (trial, topic) => {
      const client = await trial.connected(trial.kafkajs().admin());
      return async () => (await client.fetchTopicOffsets(topic)).reduce((sum, { high }) => sum + Number(high), 0);
    }),
  },
  {
    name: "admin: alterConfigs",
    beside: "kafkajs",
    counts: [1, 20],
    ours: alters(
      async ({ ottla }, topic) =>
        (value) =>
          ottla.admin().alterConfigs([{ resource: { topic }, set: { "retention.ms": value } }]),
    ),
    plain: alters(async (trial, name) => {
      const client = await trial.connected(trial.kafkajs().admin());
      return (value) =>
        client.alterConfigs({
          validateOnly: false,
          resources: [{ type: kafkajs.ConfigResourceTypes.TOPIC, name, configEntries: [{ name: "retention.ms", value }] }],
        });
    }),
  },
  {
    name: "admin: deleteRecords",
    beside: "kafkajs",
    counts: [100, 10_000],
    ours: trims(
      async (trial, topic) => () =>
        trial.ottla.admin().deleteRecords(trial.partitionsOf(topic).map((each) => ({ ...each, before: "end" }))),
    ),
    plain: trims(async (trial, topic) => {
      const client = await trial.connected(trial.kafkajs().admin());
      await client.fetchTopicOffsets(topic);
      return () =>
        client.deleteTopicRecords({ topic, partitions: trial.partitionsOf(topic).map(({ partition }) => ({ partition, offset: "-1" })) });
    }),
  },
  {
    name: "admin: groupLag",
    beside: "kafkajs",
    counts: [5, 50],
    ours: asks(async (trial, topic) => {
      const group = await trial.groupBehind(topic);
      return async () => totalLag(await trial.ottla.admin().groupLag(group));
    }),
    plain: asks(async (trial, topic) => {
      const [groupId, client] = [await trial.groupBehind(topic), await trial.connected(trial.kafkajs().admin())];
      const sum = (all: readonly { offset: string }[]): number => all.reduce((total, { offset }) => total + Number(offset), 0);
      return async () =>
        sum(await client.fetchTopicOffsets(topic)) - sum((await client.fetchOffsets({ groupId })).flatMap(({ partitions }) => partitions));
    }),
  },
  {
    name: "consumer: lag",
    beside: "listOffsets",
    counts: [10, 100],
    ours: asks(async ({ ottla }, topic) => {
      const consumer = ottla.consumer({ assign: [topic], offsetReset: "earliest" });
      await consumer.lag();
      return async () => (await consumer.lag()).total;
    }),
    plain: endOffsets,
  },
];
