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
function asks(prepare: (trial: Trial, topic: string) => Promise<() => Promise<unknown>>): Side {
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
    ours: asks(async ({ ottla, partitions }, topic) => async () => {
      const ends = await ottla
        .admin()
        .listOffsets(Array.from({ length: partitions }, (_, partition) => ({ topic, partition, at: "latest" })));
      return ends.reduce((sum, end) => sum + end.offset, 0);
    }),
    plain: asks(async (trial, topic) => {
      const client = await trial.connected(trial.kafkajs().admin());
      return async () => (await client.fetchTopicOffsets(topic)).reduce((sum, { high }) => sum + Number(high), 0);
    }),
  },
];
