import { readFileSync } from "node:fs";
import { clients } from "./matrix.ts";
import {
  debeziumLibraries,
  flinkLibraries,
  javaLibraries,
  LAST_KAFKA_WITH_TRANSACTIONS_V1,
  registryClientVersions,
  shareLibraries,
  versions,
} from "./rig/tools.ts";

type Row = readonly [tool: string, notes: string];

/** The version that follows `name` in a file of this folder. */
function pinnedIn(file: string, name: string): string {
  const text = readFileSync(new URL(file, import.meta.url), "utf8");
  const version = new RegExp(`${name}(?: v|==)([\\d.]+)`).exec(text)?.[1];
  if (version === undefined) throw new Error(`${file} pins no version of ${name}`);
  return version;
}

const tested: readonly Row[] = [
  ...clients.map(({ version }): Row => [version, "[Features](#features-of-each-client), `--members`"]),
  [`Java's client ${LAST_KAFKA_WITH_TRANSACTIONS_V1}`, "`--exactly-once`"],
  [`KafkaShareConsumer ${shareLibraries.versions.kafka} and its tools`, "`--share-groups`"],
  [`franz-go ${pinnedIn("exactly-once/franz-go/go.mod", "franz-go")}`, "`--exactly-once`, `--share-groups`"],
  [`aiokafka ${versions.aiokafka}`, "`--members`, `--exactly-once`"],
  [`kafka-python ${versions.kafkaPython}`, "`--members`, and a group with a fixed `api_version` from 2.1 to 4.3. Its own group tests."],
  [`sarama ${pinnedIn("suites.sh", "IBM/sarama")}`, "Its own group tests"],
  [
    `kafka-go ${pinnedIn("suites.sh", "segmentio/kafka-go")}`,
    "Its own group tests. Two cannot run, and two fail: they expect the host name `localhost`, and an even split of three partitions between two readers.",
  ],
  [`Kafka Streams ${javaLibraries.versions.kafka}`, "`--exactly-once`, with `exactly_once_v2`"],
  [
    `Kafka Connect ${javaLibraries.versions.kafka}`,
    "`--exactly-once`, with a file source and a file sink. In 4.3.0, a bug of its admin client (KAFKA-20673) can stall it while a broker is down.",
  ],
  [
    `Flink ${flinkLibraries.versions.flink}, Kafka connector ${flinkLibraries.versions.connector}`,
    '`--pipelines`: the exactly-once sink, killed before and after a commit. After a restore it logs "already fenced" for a transaction that had committed, as on Kafka 4.4. Nothing is lost then.',
  ],
  [
    `Debezium ${debeziumLibraries.versions.debezium} for Postgres, in Connect ${debeziumLibraries.versions.connect}`,
    "`--pipelines`: a snapshot, inserts, updates and deletes, each exactly once",
  ],
  [
    `Registry clients: confluent-kafka ${versions.confluentKafka}, @confluentinc/schemaregistry ${registryClientVersions.confluent}, @kafkajs/confluent-schema-registry ${registryClientVersions.kafkajs}, franz-go's \`sr\` ${pinnedIn("schemas/franz-go/go.mod", "pkg/sr")}`,
    "`--schemas`: Avro, Protobuf and JSON Schema, to and from [our codecs](../guides/schemas.md). That of kafkajs reads only a Protobuf file's first message.",
  ],
];

const expected: readonly Row[] = [
  ["Kafka UI, AKHQ, Redpanda Console, Confluent's Schema Registry, ClickHouse, kafka_exporter", ""],
  [
    "KMinion",
    "It needs its `adminApi` mode: set `minion.consumerGroups.scrapeMode` to `adminApi`. Its mode `offsetsTopic` reads [`__consumer_offsets`](#groups).",
  ],
  ["Telegraf", 'Set `version = "2.6.0"` in its Kafka plugins, as for Kafka 4.'],
];

const unable: readonly Row[] = [
  ["Strimzi's cluster operator", "It runs Kafka's own brokers. Use the manifests in `deploy/kubernetes`."],
  ["Cruise Control", "Its metrics reporter is a Java plugin of the broker."],
  ["Burrow", "It reads [`__consumer_offsets`](#groups). Use `/metrics` or `ottla group list --behind`."],
];

/** The rows of the manual's table of tools. */
export function toolRows(): string[][] {
  const byStatus = { Tested: tested, "Expected to work, not tested": expected, "Cannot work": unable };
  return Object.entries(byStatus).flatMap(([status, rows]) => rows.map(([tool, notes]) => [tool, status, notes]));
}
