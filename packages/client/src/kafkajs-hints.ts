const clientHints = {
  brokers: 'use bootstrap, as in new Ottla({ bootstrap: ["broker-1:9092", "broker-2:9092"] })',
  ssl: "use tls: true, or tls: { ca, cert, key }",
  sasl: "use user and password, or token",
  username: "use user",
  connectionTimeout: "leave it out: requestTimeoutMs limits a call, including the time to connect",
  retry: "leave it out: calls are retried until requestTimeoutMs, and sends until the producer's deliveryTimeoutMs",
  logLevel: "use logger, which takes a pino logger or false",
  logCreator: "use logger, which takes a pino logger or false",
};

const tlsHints = {
  rejectUnauthorized: "leave it out: certificates are always checked, so give the certificate of their issuer as ca",
};

const producerHints = {
  createPartitioner: "leave it out for the default partitioner of kafkajs 2, which places keys like ours; otherwise use partitioner",
  maxInFlightRequests: "leave it out: the records of a partition keep their order",
  retry: "leave it out: sends are retried until deliveryTimeoutMs",
  allowAutoTopicCreation: "leave it out: the broker's auto.create.topics.enable decides",
  metadataMaxAge: "use the client's option metadataMaxAgeMs",
};

const consumerHints = {
  groupId: 'use group, as in consumer({ group: "billing", topics: ["orders"] })',
  fromBeginning: 'use offsetReset: "earliest" for true, or "latest" for false',
  partitionAssigners: "use assignor",
  heartbeatInterval: "leave it out: heartbeats are sent in the background",
  maxBytesPerPartition: "use maxPartitionBytes",
  maxWaitTimeInMs: "use maxWaitMs",
  readUncommitted: 'use isolation: "read_uncommitted"',
  metadataMaxAge: "use the client's option metadataMaxAgeMs",
  eachMessage: "use consumer.run({ eachRecord: (record) => … })",
};

const runHints = {
  eachMessage: "use eachRecord, whose argument is the record itself: eachRecord: ({ topic, partition, key, value }) => …",
  partitionsConsumedConcurrently: "use concurrency",
  autoCommit: "here it is an option of the consumer, as in consumer({ group, topics, autoCommit: false })",
  autoCommitInterval: "use the consumer's option autoCommitIntervalMs",
  autoCommitThreshold: "use the consumer's option autoCommitIntervalMs",
  eachBatchAutoResolve: "leave it out: a batch counts as processed when eachBatch resolves",
};

const newTopicHints = {
  topic: "use name",
  numPartitions: "use partitions",
  replicaAssignment: "use assignments",
  configEntries: 'use configs, as in configs: { "retention.ms": "-1" }',
};

const hints = new Map(
  Object.entries({
    "the client": clientHints,
    tls: tlsHints,
    "the topic": newTopicHints,
    "the producer": producerHints,
    "the consumer": consumerHints,
    run: runHints,
  }).map(([what, byOption]) => [what, new Map(Object.entries(byOption))]),
);

/** What to write in place of an option of kafkajs; undefined for other names, and for those that are nearly the same as ours.
 * @param what the owner of the option, as error messages name it */
export function kafkajsHint(what: string, option: string): string | undefined {
  return hints.get(what)?.get(option);
}
