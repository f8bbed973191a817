import { gauge, type Labels, type Metric } from "@ottla/host";
import type { LogDirectory } from "@ottla/log";
import type { ClusterImage } from "@ottla/metadata";
import type { NodeConfig } from "@ottla/settings";
import type { CompactionCounts } from "../partition/cleanup/compactor.ts";
import type { Partition } from "../partition/partition.ts";
import type { Partitions } from "../partition/partitions.ts";
import { clusterSamples } from "./cluster-samples.ts";
import type { GroupLag } from "./group-lag.ts";
import type { TopicMetrics } from "../partition/topic-metrics.ts";

/**
 * Limit on the topics that have their own label. The traffic of the other topics is summed under {@link OTHER_TOPICS_LABEL}, so that the
 * size of a scrape stays bounded.
 */
const LABELLED_TOPICS = 1000;
const OTHER_TOPICS_LABEL = "_others";
/** Limit on the partitions that have their own series. The others are left out. */
const LABELLED_PARTITIONS = 10 * LABELLED_TOPICS;

/** The number of connections and the memory that clients use at present. */
export interface ClientLoad {
  /** The number of gRPC sessions. */
  readonly sessions: number;
  readonly kafkaConnections: number;
  /** The memory of requests in flight. */
  readonly requestBytes: number;
  /** The memory of responses that clients have not read yet. */
  readonly answerBytes: number;
}

/** The parts and the current counters of a broker from which its metrics are read. */
export interface SampledComponents extends ClientLoad {
  readonly nodeId: number;
  readonly config: NodeConfig;
  readonly partitions: Partitions;
  readonly image: ClusterImage;
  readonly directory: LogDirectory;
  readonly groupLag: GroupLag;
  readonly compaction: CompactionCounts;
  /** Before that, the image may lack topics. */
  readonly isReady: boolean;
}

/** All metrics of a broker's topics, partitions, groups, compaction, connections and disk, for one Prometheus scrape. */
export function brokerSamples(components: SampledComponents): Metric[] {
  const { partitions, directory } = components;
  const all = partitions.all();
  const { freeBytes, limitBytes, low } = directory.freeSpace;
  return [
    ...topicSamples([...partitions.metrics()]),
    ...replicationSamples([...partitions.metrics()]),
    ...partitionSamples(all),
    ...clusterSamples(components.image, components.config, components.nodeId),
    ...components.groupLag.samples(),
    ...compactionSamples(components.compaction),
    gauge("kafka_server_replicamanager_partitioncount", "Partitions that have a replica on this broker", all.length),
    gauge("ottla_broker_client_sessions", "Open sessions of gRPC clients", components.sessions),
    gauge("kafka_server_socketservermetrics_connection_count", "Open connections of Kafka clients", components.kafkaConnections),
    // The same value under a second spelling of the name, so that dashboards work with either.
    gauge("kafka_server_socket_server_metrics_connection_count", "Open connections of Kafka clients", components.kafkaConnections),
    gauge("ottla_broker_request_bytes", "Bytes of requests being worked on", components.requestBytes),
    gauge("ottla_broker_answer_bytes", "Bytes of fetched records and of large responses that are not yet sent", components.answerBytes),
    gauge(
      "ottla_broker_stray_logs",
      "Logs on the disk that belong to no topic",
      components.isReady ? partitions.strayPartitions().length : 0,
    ),
    gauge(
      "ottla_broker_demoted",
      "1 while this broker is demoted because it is slow or unreachable",
      components.image.brokers.get(components.nodeId)?.demotion === undefined ? 0 : 1,
    ),
    gauge(
      "ottla_broker_failed_logs",
      "Logs that cannot be opened, or reject writes because an earlier write failed",
      partitions.failedLogCount,
    ),
    gauge(
      "ottla_broker_damaged_ranges",
      "Ranges of offsets whose bytes are damaged",
      all.reduce((sum, { log }) => sum + log.unreadableRanges.length, 0),
    ),
    gauge(
      "ottla_broker_last_scrub_timestamp_seconds",
      "When the broker last finished checking its logs for damage; 0 if it never has",
      (directory.lastScrubMs ?? 0) / 1000,
    ),
    gauge(
      "ottla_broker_transactions_in_doubt",
      "Transactions that wait for an operator, because their outcome is lost",
      all.reduce((sum, { leader }) => sum + (leader?.inheritedTransactions.inDoubt.length ?? 0), 0),
    ),
    gauge(
      "ottla_broker_journal_bytes",
      "Size of the write journal; near log.journal.bytes, segments are not synced fast enough",
      directory.journalBytes,
    ),
    gauge("ottla_broker_free_bytes", "Free bytes on the file system of the logs", freeBytes),
    gauge("ottla_broker_free_bytes_limit", "Free bytes below which writes are refused", limitBytes),
    gauge("ottla_broker_writes_refused", "1 while writes are refused because the disk is nearly full", low ? 1 : 0),
  ];
}

function compactionSamples({ compactions, readBytes, freedBytes, maxDirtyRatio }: CompactionCounts): Metric[] {
  const counter = (name: string, help: string, value: number): Metric => ({ type: "counter", name, help, values: [{ labels: {}, value }] });
  return [
    gauge(
      "kafka_log_logcleanermanager_max_dirty_percent",
      "Largest dirty (not yet compacted, or expired) part of a log that needs compaction, in percent",
      100 * maxDirtyRatio,
    ),
    counter("ottla_broker_compactions_total", "Compactions of logs", compactions),
    counter("ottla_broker_compaction_read_bytes_total", "Bytes that compaction has read", readBytes),
    counter("ottla_broker_compaction_freed_bytes_total", "Bytes by which compaction has made logs smaller", freedBytes),
  ];
}

function topicSamples(topics: readonly TopicMetrics[]): Metric[] {
  const rows = topics.slice(0, LABELLED_TOPICS).map((metrics) => ({ labels: { topic: metrics.topic }, metrics }));
  const rest = topics.slice(LABELLED_TOPICS);
  const counter = (name: string, help: string, of: (metrics: TopicMetrics) => number): Metric => {
    const values = rows.map(({ labels, metrics }) => ({ labels: labels as Labels, value: of(metrics) }));
    if (rest.length > 0) values.push({ labels: { topic: OTHER_TOPICS_LABEL }, value: rest.reduce((sum, each) => sum + of(each), 0) });
    return { type: "counter", name, help, values };
  };
  return [
    counter("kafka_server_brokertopicmetrics_messagesin_total", "Records appended", ({ messagesIn }) => messagesIn),
    counter("kafka_server_brokertopicmetrics_bytesin_total", "Bytes of batches appended", ({ bytesIn }) => bytesIn),
    counter("kafka_server_brokertopicmetrics_bytesout_total", "Bytes of batches read by clients", ({ bytesOut }) => bytesOut),
    counter(
      "kafka_server_brokertopicmetrics_totalproducerequests_total",
      "Produce requests, counted once for each partition",
      ({ produceRequests }) => produceRequests,
    ),
    counter(
      "kafka_server_brokertopicmetrics_totalfetchrequests_total",
      "Fetch requests, counted once for each partition",
      ({ fetchRequests }) => fetchRequests,
    ),
    counter(
      "ottla_unchecked_batches_total",
      "Compressed batches that were stored without a check of their records: the codec is missing, they expand beyond 64 MiB, or compression.validation.enable is false",
      ({ uncheckedBatches }) => uncheckedBatches,
    ),
  ];
}

/** The replication counters, summed over all topics, as dashboards expect them. */
function replicationSamples(topics: readonly TopicMetrics[]): Metric[] {
  const counter = (name: string, help: string, of: (metrics: TopicMetrics) => number): Metric => ({
    type: "counter",
    name,
    help,
    values: [{ labels: {}, value: topics.reduce((sum, each) => sum + of(each), 0) }],
  });
  return [
    counter(
      "kafka_server_brokertopicmetrics_replicationbytesin_total",
      "Bytes of batches that came from leaders",
      ({ replicationBytesIn }) => replicationBytesIn,
    ),
    counter(
      "kafka_server_brokertopicmetrics_replicationbytesout_total",
      "Bytes of batches sent to followers",
      ({ replicationBytesOut }) => replicationBytesOut,
    ),
    counter(
      "kafka_server_replicamanager_isrshrinks_total",
      "Replicas that left the in-sync set of a partition that this broker leads",
      ({ inSyncShrinks }) => inSyncShrinks,
    ),
    counter(
      "kafka_server_replicamanager_isrexpands_total",
      "Replicas that joined the in-sync set of a partition that this broker leads",
      ({ inSyncExpands }) => inSyncExpands,
    ),
    counter("ottla_broker_leader_elections_total", "How often this broker became the leader of a partition", ({ elections }) => elections),
    counter(
      "ottla_broker_truncations_total",
      "How often a log on this broker was truncated because it diverged from its leader's",
      ({ truncations }) => truncations,
    ),
    counter(
      "ottla_broker_truncated_records_total",
      "Offsets that were truncated from logs that diverged from their leader's",
      ({ truncatedRecords }) => truncatedRecords,
    ),
  ];
}

/**
 * The series of partitions, under the names of JMX exporters (`kafka_log_…`) and of kafka_exporter (`kafka_topic_…`): dashboards use both.
 */
function partitionSamples(all: readonly Partition[]): Metric[] {
  const rows = all
    .slice(0, LABELLED_PARTITIONS)
    .map((partition) => ({ labels: { topic: partition.topicName, partition: String(partition.index) } as Labels, partition }));
  const series = (name: string, help: string, of: (partition: Partition) => number): Metric => ({
    type: "gauge",
    name,
    help,
    values: rows.map(({ labels, partition }) => ({ labels, value: of(partition) })),
  });
  return [
    series("kafka_log_log_size", "Bytes of the partition's log", ({ log }) => log.sizeBytes),
    series("kafka_log_log_logstartoffset", "First offset of the partition's log", ({ startOffset }) => startOffset),
    series("kafka_log_log_logendoffset", "Next offset of the partition's log", ({ log }) => log.endOffset),
    series("kafka_topic_partition_current_offset", "High watermark of the partition", ({ highWatermark }) => highWatermark),
    series("kafka_topic_partition_oldest_offset", "First offset of the partition", ({ startOffset }) => startOffset),
    {
      type: "gauge",
      name: "ottla_tiered_local_start_offset",
      help: "First offset of a tiered partition that is on this broker's disk",
      values: rows.flatMap(({ labels, partition }) => (partition.isTiered ? { labels, value: partition.log.startOffset } : [])),
    },
  ];
}
