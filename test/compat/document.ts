import { apiExceptions } from "./api-exceptions.ts";
import { type FeatureId, featureIds, features } from "./features/index.ts";
import { RECORDED_KAFKA_VERSION } from "./kafka-api-versions.ts";
import { cells, clients } from "./matrix.ts";
import { securedFeatureIds, securedFeatures } from "./secured/features.ts";
import { securedClients } from "./secured/matrix.ts";
import { toolRows } from "./tool-table.ts";

const row = (fields: readonly string[]): string => `| ${fields.join(" | ")} |`;

/** The text of docs/reference/compatibility.md. */
export function document(): string {
  const toolTable = [["Tool", "Status", "Notes"], ["---", "---", "---"], ...toolRows()].map(row).join("\n");
  const exceptionRows = apiExceptions.map(({ apis, difference, reason }) => [apis.join(", "), difference, reason]);
  const exceptionTable = [["APIs", "In Ottla", "Reason"], ["---", "---", "---"], ...exceptionRows].map(row).join("\n");
  return `# Kafka compatibility

<!-- Generated from test/compat by npm run suite compat -- --document. Do not edit. -->

Kafka clients work unchanged on port 9092. Ottla supports consumer groups with the classic protocol and with \`group.protocol=consumer\` (KIP-848), share groups (KIP-932), and both versions of the transaction protocol. Record batches must have format version 2, from Kafka 0.11 and later.

This page lists what is tested, and the [differences from Kafka](#differences-from-kafka).

## Clients and tools

${toolTable}

An option names the part of \`npm run suite compat --\` that tests the tool. All but \`--schemas\` count records while brokers are killed. \`test/compat/suites.sh\` runs the clients' own tests. It is not part of CI, so those results may be from an earlier release.

## APIs and versions

A broker serves every API that Kafka ${RECORDED_KAFKA_VERSION} lists in ApiVersions, in each of its versions. Tools that guess the release from that list, such as those built on franz-go, identify the broker as Kafka 4.4. Where Ottla lacks a feature, it responds as Kafka does with that feature turned off. These are the exceptions:

${exceptionTable}

Like Kafka without a telemetry plugin, a broker does not list GetTelemetrySubscriptions and PushTelemetry (KIP-714), so clients send no metrics.

A request with any other API or version closes the connection, as in Kafka. Some clients then retry without reporting an error. The broker logs the client id, the API and the version, at most once a second for each API.

## Features of each client

kcat, librdkafka, kafkajs, @platformatic/kafka and Kafka's tools are tested with each feature that they have: producing, consuming, groups, transactions, administration, TLS, logins and ACLs. The internals list [each test by client](../internals/tested-features.md).

## Consumer groups

\`--members\` checks that every record is read while members join, leave and are killed. It also covers librdkafka's \`cooperative-sticky\`, and \`group.protocol=consumer\` in Java, librdkafka and @platformatic/kafka.

If a kafka-python consumer starts within seconds of a broker's death, \`poll()\` can raise \`KafkaConnectionError\`, as it does on Apache Kafka. Catch it and poll again.

A consumer of @platformatic/kafka 2.12.1 must be closed and replaced in two cases, as on Apache Kafka ([example](../../test/compat/members/platformatic.mjs)):

- Partitions that had the same leader get different ones. The client retries their fetch on the old leader, and then its stream fails.
- With \`groupProtocol: "consumer"\`, its session expires. It does not rejoin, and keeps reading partitions that other members now own. The event \`consumer:heartbeat:error\` then reports \`UNKNOWN_MEMBER_ID\`.

A group can move from the classic protocol to \`group.protocol=consumer\` and back, one member at a time, while it keeps consuming.

Consumers with \`client.rack\` (\`rackId\` in kafkajs) can [read from a replica in their rack](../operations/deploy.md#racks-and-zones) (KIP-392). If that broker dies, librdkafka 2.16 returns to the leader immediately. librdkafka 2.0 and kafkajs (\`metadataMaxAge\`) take up to five minutes.

## Share groups

\`--share-groups\` also covers librdkafka, where they are a preview. The tests that kill nothing pass on Apache Kafka 4.4 too.

[Group settings](settings.md#group-settings) are the same as in Kafka, including those for dead letters (KIP-1191):

\`\`\`sh
kafka-configs.sh --alter --entity-type groups --entity-name jobs --add-config share.auto.offset.reset=earliest

kafka-topics.sh --create --topic dlq.jobs --config errors.deadletterqueue.group.enable=true
kafka-configs.sh --alter --entity-type groups --entity-name jobs \\
  --add-config errors.deadletterqueue.topic.name=dlq.jobs,errors.deadletterqueue.copy.record.enable=true
\`\`\`

The dead-letter topic receives rejected records, and those that reach \`share.delivery.count.limit\`. Without \`copy.record.enable\`, it receives only headers that point to the original, such as \`__dlq.errors.topic\`. If it cannot be written for 30 seconds, the records are skipped. The node logs and counts every record that it skips without a dead letter.

As in Kafka, a record that keeps failing is [delivered with fewer others each time](share-groups.md#jobs-that-crash-their-worker). Also as in Kafka, a consumer that closes uses up one delivery of each record that it has fetched and not acknowledged, even if the application never saw the record. Where consumers come and go often, raise the delivery limit and set a dead-letter topic.

Unlike in Kafka, you need write permission on a topic to make it a dead-letter topic. Anyone who may change a group's settings can have its rejected records copied, so grant that only to users who may read its topics.

| Behavior | Kafka 4.4 | Ottla |
|---|---|---|
| Fetch size | Whole batches, which can exceed \`max.poll.records\` unless \`share.acquire.mode=record_limit\` | Never more than \`max.poll.records\` |
| \`fetch.min.bytes\` | A fetch waits for that many bytes | No effect: one record is enough |
| A record that waits for a retry | Blocks the records more than 2,000 offsets after it | Blocks nothing, and may be redelivered after later records |
| A released record | Is delivered before all later records | Is delivered after the records that are available already, so that it holds up no others |
| Default of \`share.isolation.level\` | \`read_uncommitted\` | \`read_committed\` |
| Retention | Deletes records whether a share group has finished them or not | [Keeps unfinished records](share-groups.md#jobs-and-retention) while nobody has set \`retention.ms\` |
| Adding partitions | Is always possible | [Fails](share-groups.md#ordering-by-key) with \`POLICY_VIOLATION\` while a group with \`share.order=key\` has unfinished records in the topic |
| Changing \`share.isolation.level\` | Applies from the next fetch | Applies to a partition when its leader changes, or after a minute without fetches. So does \`share.order=none\`. Ottla's own \`share.order=key\` applies from the next fetch, which waits until the partition has no locked records left. |
| A reset of offsets | Drops all unfinished records before the new offset | [Keeps them](share-groups.md#reset-a-group) if a finished record follows that offset. Otherwise it drops them, but fails with \`POLICY_VIOLATION\` if the stored progress lists any of them as a delayed job or a retry. Only \`ottla group reset-offsets\` also counts the records that no worker has reached. |
| Partitions per member | Can be just one | All of them, with up to eight members. In larger groups, at least three per topic, and each partition has at least eight members. |
| Members after a controller election | Are known | Are unknown until their next heartbeat. Meanwhile the group looks empty, and can be reset or deleted. |

## Differences from Kafka

### Topics and records

- With replication factor 2, writes with \`acks=all\` stop while either broker is down. \`min.insync.replicas\` defaults to a majority, so that acknowledged records are on both disks, while Kafka's default is 1. Use replication factor 3.
- \`max.compaction.lag.ms\` defaults to seven days, so that a deleted value does not stay for ever. Kafka has no limit by default.
- Adding partitions to a compacted topic whose records do not expire within a year fails with \`POLICY_VIOLATION\`, because keys would leave stale values behind for good. \`ottla topic alter NAME --partitions N --force\` adds them anyway.
- Adding partitions also fails with \`POLICY_VIOLATION\` if an [\`@ottla/streams\` application](../guides/streams-in-production.md#add-partitions-to-an-input-topic) keeps state for each of the topic's partitions. Kafka Streams applications are not checked.
- \`max.message.bytes\` is at most 64 MiB, and a record has at most 10,000 headers.
- A compressed batch whose offset deltas are not 0, 1, 2, … is rejected, where Kafka rewrites it. Some compressed batches are [stored unchecked](compression.md#unchecked-batches).
- A duplicate is recognized among a producer's last five batches, as in Kafka, and usually also among its last five in each of four earlier leader epochs.
- \`compression.lz4.level\` has no effect, because the lz4 package has only one level.

### Producer state

To recognize duplicates, each replica keeps a state for each idempotent producer that has written to it. A producer that writes to 1,000 partitions has 1,000 states, so reuse producers instead of creating one for each send. Kafka keeps all states for \`producer.id.expiration.ms\`. An Ottla broker also limits their number to [\`producer.state.max.count\`](settings.md#producerstatemaxcount), which by default is about 28,000 with 256 MiB of memory and 160,000 with 1 GiB.

Near that limit, replicas [drop the states of idle producers](../internals/mechanisms/kafka-protocol.md#producer-state). At the limit, partitions reject producers that are new to them, with an error that clients retry.

A state with an open transaction is never dropped. A producer whose idle state was dropped continues without an error. But a batch that is retried more than five minutes after it was stored may then be stored twice. Ottla's client and \`@ottla/kafkajs\` mark such a late retry, and a replica that has no state of the producer rejects it, so the send fails instead. In other clients, keep the delivery timeout or the sum of all retries at five minutes or less, as it is by default in Java's, librdkafka and kafkajs.


### Tiered storage

- \`remote.storage.url\` names the [object store](../operations/object-stores.md). There are no storage plugins, and no topic \`__remote_log_metadata\`.
- Records are uploaded without waiting for their segment to roll, so \`latest-tiered\` can be in the active segment.
- The backup uploads every topic, so \`remote.log.storage.system.enable\`, \`remote.log.copy.disable\`, \`remote.copy.lag.ms\` and \`remote.copy.lag.bytes\` have no effect. See the [other settings](../operations/tiered-storage.md#settings).
- ListOffsets gives -1 as the leader epoch of an earliest offset that is only in the object store.
- With an object store, compaction of any topic waits for the upload. DeleteRecords needs the controllers, and can wait up to 10 seconds for a restore point.

### Groups

- The topics \`__consumer_offsets\`, \`__transaction_state\` and \`__share_group_state\` do not exist and are never created, because the controllers store that data. Tools that read offsets from the topic wait forever.
- A commit of offset -1, as by kafkajs's \`resetOffsets\`, removes the committed offset. So a request for all offsets of the group lacks that partition.
- Committed offsets [outlast \`offsets.retention.minutes\`](groups.md#how-long-offsets-are-kept).
- A pattern that the cluster evaluates, such as Java's \`SubscriptionPattern\`, leaves out the topics that begin with \`ottla-dead-letters-\`, unless it contains \`dead-letter\`. Clients that evaluate a pattern themselves read those topics too.
- A group id has at most 249 characters.
- A group's session timeout only has to exceed its heartbeat interval, and the limits of a share group can be any number. Kafka's broker-side bounds, such as \`group.share.max.delivery.count.limit\`, do not apply.

### Transactions

- A producer whose transaction timed out is told at commit that it was fenced, in both protocol versions. Kafka 4.4 returns \`INVALID_TXN_STATE\` in the newer one, as it does for any request to end a finished transaction the other way.
- A replica keeps each aborted transaction in memory until its records are deleted, where Kafka has an index file. At the [limit](limits.md#what-grows), the partitions that have many reject new transactions.
- In DescribeProducers, \`coordinatorEpoch\` is the number of the producer's last ended transaction.
- \`kafka-transactions.sh abort\` aborts the whole transaction and fences its producer. Kafka aborts it only in the named partition, and the rest can still commit. \`list --duration-filter\` lists only open transactions.
- With the older protocol, a producer leaves one extra offset without a record in a partition that was not part of its previous transaction.

### Late requests with transactions v1

Java's client up to 3.9, librdkafka and kafkajs use transactions v1, in which a request does not say which transaction it belongs to. On Kafka, a request that is delayed until the client has stopped waiting for it acts on the next transaction (KAFKA-17754): committed records are lost, or aborted records and offsets are committed. Ottla rejects such an EndTxn, TxnOffsetCommit, AddPartitionsToTxn or AddOffsetsToTxn. Clients need no change; \`--exactly-once\` tests that through a proxy that delays requests.


A late request can still act on the next transaction in the cases below, and in [three more](../internals/mechanisms/kafka-protocol.md#late-requests-with-transactions-v1). Transactions v2 (Java 4, franz-go) and \`@ottla/client\` have none of them.

- The application commits a transaction although sending its offsets has failed. These offsets may then be committed with the next one.
- A proxy sends the requests of several client connections over one connection to the broker.

Two kinds of late request have the same effect as on Kafka, with any client. A late InitProducerId fences the producer, which gets an error. With transactions v2 and over gRPC, if a transaction commits offsets of a partition twice, a late copy of the first commit can replace the second.

### Administration

- \`kafka-features.sh upgrade\` confirms feature levels but changes none. Kafka's \`metadata.version\` is reported as 4.4. It is not the same as [Ottla's \`metadata.version\`](../operations/upgrade.md#metadata-versions).
- \`kafka-configs.sh --entity-type broker-loggers\` [reads and changes the log level](../operations/monitor.md#change-the-log-level-of-a-running-broker) of a running broker. A node has only the logger \`root\`, where Kafka also has one for each Java class.
- While brokers run, you can change the [dynamic broker settings](settings.md#dynamic-broker-settings), and the defaults of topic settings for all brokers together. Of these defaults, only \`log.retention.ms\` and \`log.retention.bytes\` can be set for a single broker. Kafka allows that for the others too, such as \`message.max.bytes\`.
- Only Kafka can change these settings while a broker runs: \`max.connections\`, \`max.connections.per.ip\`, \`producer.id.expiration.ms\`, \`listeners\`, \`listener.security.protocol.map\`, \`sasl.enabled.mechanisms\`, the \`ssl.*\` settings, \`errors.deadletterqueue.auto.create.topics.enable\` and \`errors.deadletterqueue.topic.name.prefix\`. Ottla rejects the change with \`INVALID_CONFIG\`, as it does for settings that it lacks, such as \`max.connection.creation.rate\`. Change the configuration of each node, and restart the nodes one by one. [Renewed certificates](../operations/certificates.md#renew-certificates) need no restart.
- When a leader fails, the in-sync replica that leads the fewest partitions takes over, unless the preferred one can. Kafka follows the order of the replicas. Ottla does that for partitions that you have assigned by hand since \`metadata.version\` 17.
- DescribeLogDirs reports the directory of a broker that is being drained as cordoned.
- \`kafka-cluster.sh unregister\` removes only a stopped broker without replicas. Run \`ottla broker drain\` first.
- Cancelling or replacing a reassignment fails with \`NOT_ENOUGH_REPLICAS\` if fewer than \`min.insync.replicas\` would stay in sync, or if a removed replica may be the last with acknowledged records. Wait until more replicas are in sync, or let the reassignment finish. Kafka rejects it only if no replica would stay in sync.

## kafkajs sees one leader

On Kafka, kafkajs 2.2.4 can silently drop records: if one \`send\` goes to several brokers and one of them fails, its retry skips the others, even if the records now belong to them. Ottla prevents that. It tells each kafkajs producer and consumer that one broker leads all partitions. A send is then a single request, which is retried whole, and that *entry broker* passes requests on to the real leaders. kafkajs's admin sees the real leaders.

The client's address and \`clientId\` decide which broker that is. The extra hop [costs some speed](../internals/adr/0036-kafkajs-sees-one-leader.md#cost), and a consumer pauses for some seconds when a broker stops or returns. When a broker stops or fails, each consumer also rejoins its group, and continues at its committed offsets. The [drop-in](../guides/kafkajs.md) talks to the leaders directly. To let the original kafkajs do that too, and risk the loss, set \`kafkajs.entry.broker.enable=false\` on all brokers. While only some brokers have that setting, sends can fail.

These faults of kafkajs remain, as on Kafka. The drop-in has none of them.

- A retry can store records twice. Neither \`idempotent: true\` nor a transaction prevents that for records without a key, which the retry may send to another partition. Nor does \`idempotent: true\` prevent it for concurrent sends.
- A send that is still retrying when its transaction is aborted joins the next transaction. Wait for concurrent sends with \`Promise.allSettled\` before you abort.
- kafkajs does not leave a broker whose process stands still, for example on a hung disk. A send then fails after about 190 seconds.
- A client with \`allowAutoTopicCreation: false\` cannot be told from the admin, so it sees the real leaders. Such a producer can drop records, also in a transaction, when a broker fails or stops, or when a leader moves during a send. Brokers log a warning when they notice one. The broker setting \`auto.create.topics.enable=false\` forbids new topics without that risk.

Clients for Kafka 2.0, such as Java's client 2.0 or Sarama and kafka-python when they are set to that version, ask for metadata as kafkajs does. They get an entry broker too.

## Slow librdkafka producers with many partitions

With \`enable.idempotence=true\`, librdkafka keeps five requests in flight per broker, each for one partition. A single producer therefore reaches at most five of a broker's partitions per sync. If it spreads single records over hundreds of partitions, they queue in the client while the broker is mostly idle.

Raise \`linger.ms\` so that each request carries more records, or run more producers. Turning idempotence off also avoids it, but retries can then duplicate or reorder records.

## Debug a client

[\`ottla debug wire\`](cli.md#ottla-debug) is a proxy that prints each request and response. It also works in front of Kafka.

\`\`\`sh
ottla debug wire --to localhost:9092 --follow
kcat -b localhost:19092 -L
\`\`\`
`;
}

/** The text of docs/internals/tested-features.md. */
export function testedFeatures(): string {
  const all = cells();
  const cell = (client: string, feature: FeatureId): string => {
    const missing = all.find((one) => one.client.name === client && one.featureId === feature)?.missing;
    return missing === null ? "yes" : "–";
  };
  const names = clients.map(({ name }) => name);
  const table = (columns: readonly string[], rows: readonly string[][]): string =>
    [["Feature", ...columns], ["---", ...columns.map(() => ":-:")], ...rows].map(row).join("\n");
  const featureTable = table(
    names,
    featureIds.map((id) => [features[id].title, ...names.map((name) => cell(name, id))]),
  );
  const securityTable = table(
    securedClients.map(({ name }) => name),
    securedFeatureIds.map((id) => [
      securedFeatures[id].title,
      ...securedClients.map(({ missing }) => (missing[id] === undefined ? "yes" : "–")),
    ]),
  );
  return `# Tested features of Kafka's clients

<!-- Generated from test/compat by npm run suite compat -- --document. Do not edit. -->

These are the tests behind the [compatibility page](../reference/compatibility.md).

## Features of each client

${featureTable}

A dash means that the client does not have the feature.

Each test compares every record's key, value, headers, timestamp and offset with what another client wrote or read. Failover tests kill the leader of a three-node cluster with SIGKILL under load. The others use one node. The same tests pass on Apache Kafka 4.3. \`npm run suite compat\` runs them, and \`-- --against HOST:PORT\` does so on another cluster.

## TLS, authentication and ACLs

These tests use a TLS-only node, and a user with only the permissions that the test needs. \`@ottla/client\` and \`grpcurl\` use the gRPC listener. The [client configurations](../operations/secure-clients.md) in the manual are tested too.

${securityTable}

SCRAM is part of Kafka's protocol, so gRPC clients send their password as \`Basic\`; \`@ottla/client\` has SCRAM on a Kafka listener. kcat supports only unsigned tokens.
`;
}
