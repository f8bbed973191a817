import { gauge, type Labels, type Metric } from "@ottla/host";
import { type ClusterImage, minInSync } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import type { NodeConfig } from "@ottla/settings";
import { effectiveSettings } from "../partition/settings.ts";

/** Limit on the partitions and topics that have series of their own, so that the size of a scrape stays bounded. */
const LABELLED_PARTITIONS = 10_000;

/** The listeners of a node that are not for Kafka's clients. */
const NON_KAFKA_LISTENERS: readonly string[] = ["GRPC", "HTTP", "NODE"];

interface LedPartition {
  readonly labels: Labels;
  /** The partition's metadata: leader, replicas, ISR, and the replicas that a reassignment is adding or removing. */
  readonly record: pb.PartitionRecord;
  /** The number of replicas that must be in sync for writes with acks=all. */
  readonly requiredInSync: number;
}

/**
 * Metrics of the cluster as this broker knows it. Only the leader of a partition reports that partition's values, so that sums over all
 * nodes are right. The totals of {@link clusterWideSamples} are reported by every broker, and must not be summed.
 */
export function clusterSamples(image: ClusterImage, config: NodeConfig, nodeId: number): Metric[] {
  const led: LedPartition[] = [];
  const count = { led: 0, notPreferred: 0, reassigning: 0, underReplicated: 0, underMinIsr: 0, atMinIsr: 0 };
  for (const topic of image.topics()) {
    const { minInsyncReplicas } = effectiveSettings(config, image, topic);
    for (const record of topic.partitions) {
      const { leader, replicas, isr, adding, removing } = record;
      if (leader >= 0 && leader !== replicas[0]) count.notPreferred++;
      if (adding.length + removing.length > 0) count.reassigning++;
      if (leader !== nodeId) continue;
      count.led++;
      const requiredInSync = minInSync(minInsyncReplicas, record);
      if (led.length < LABELLED_PARTITIONS)
        led.push({ labels: { topic: topic.name, partition: String(record.partition) }, record, requiredInSync });
      if (isUnderReplicated(record)) count.underReplicated++;
      if (isr.length < requiredInSync) count.underMinIsr++;
      else if (isr.length === requiredInSync) count.atMinIsr++;
    }
  }
  return [...leaderSamples(count), ...clusterWideSamples(image, count), ...exporterSamples(image, nodeId), ...partitionSeries(led)];
}

/**
 * Whether this broker reports the series that only one broker may report, such as the partition count of each topic. The unfenced broker
 * with the lowest id does, so that a sum over all nodes counts them once.
 */
export function reportsForCluster(image: ClusterImage, nodeId: number): boolean {
  return [...image.brokers.values()].every((broker) => broker.fenced || broker.nodeId >= nodeId);
}

/**
 * The series about brokers and topics, under the names of kafka_exporter. Each broker reports its own address, and one broker reports all
 * topics.
 */
function exporterSamples(image: ClusterImage, nodeId: number): Metric[] {
  const endpoint = image.brokers.get(nodeId)?.endpoints.find(({ listener }) => !NON_KAFKA_LISTENERS.includes(listener));
  const topics = reportsForCluster(image, nodeId) ? [...image.topics()].slice(0, LABELLED_PARTITIONS) : [];
  return [
    {
      type: "gauge",
      name: "kafka_broker_info",
      help: "Always 1; the labels hold the id and the address of this broker",
      values: endpoint === undefined ? [] : [{ labels: { id: String(nodeId), address: `${endpoint.host}:${endpoint.port}` }, value: 1 }],
    },
    {
      type: "gauge",
      name: "kafka_topic_partitions",
      help: "Partitions of the topic; reported for all topics by the live broker with the lowest id",
      values: topics.map(({ name, partitions }) => ({ labels: { topic: name }, value: partitions.length })),
    },
  ];
}

function leaderSamples(count: { led: number; underReplicated: number; underMinIsr: number; atMinIsr: number }): Metric[] {
  return [
    gauge("kafka_server_replicamanager_leadercount", "Partitions that this broker leads", count.led),
    gauge(
      "kafka_server_replicamanager_underreplicatedpartitions",
      "Partitions led by this broker with replicas out of sync",
      count.underReplicated,
    ),
    gauge(
      "kafka_server_replicamanager_underminisrpartitioncount",
      "Partitions led by this broker with fewer replicas in sync than min.insync.replicas: they reject writes with acks=all",
      count.underMinIsr,
    ),
    gauge(
      "kafka_server_replicamanager_atminisrpartitioncount",
      "Partitions led by this broker with exactly min.insync.replicas in sync: losing one more replica stops writes with acks=all",
      count.atMinIsr,
    ),
  ];
}

function clusterWideSamples(image: ClusterImage, count: { notPreferred: number; reassigning: number }): Metric[] {
  const brokers = [...image.brokers.values()];
  const live = brokers.filter(({ fenced }) => !fenced).length;
  const draining = brokers.filter((broker) => broker.draining).length;
  return [
    gauge("kafka_brokers", "Brokers of the cluster that are not fenced", live),
    gauge(
      "kafka_controller_kafkacontroller_preferredreplicaimbalancecount",
      "Partitions whose leader is not the preferred replica",
      count.notPreferred,
    ),
    gauge("ottla_cluster_reassigning_partitions", "Partitions whose replicas are being moved", count.reassigning),
    gauge("ottla_cluster_draining_brokers", "Brokers that are being drained", draining),
  ];
}

/** The series of partitions, under the names of kafka_exporter (`kafka_topic_…`) and of JMX exporters (`kafka_cluster_…`). */
function partitionSeries(led: readonly LedPartition[]): Metric[] {
  const series = (name: string, help: string, of: (record: pb.PartitionRecord, requiredInSync: number) => number): Metric => ({
    type: "gauge",
    name,
    help,
    values: led.map(({ labels, record, requiredInSync }) => ({ labels, value: of(record, requiredInSync) })),
  });
  return [
    series("kafka_topic_partition_leader", "Node id of the partition's leader", ({ leader }) => leader),
    series("kafka_topic_partition_leader_is_preferred", "1 if the preferred replica leads", ({ leader, replicas }) =>
      leader === replicas[0] ? 1 : 0,
    ),
    series("kafka_topic_partition_replicas", "Replicas of the partition", ({ replicas }) => replicas.length),
    series("kafka_topic_partition_in_sync_replica", "Replicas of the partition that are in sync", ({ isr }) => isr.length),
    series("kafka_topic_partition_under_replicated_partition", "1 if a replica is out of sync", (record) =>
      isUnderReplicated(record) ? 1 : 0,
    ),
    series("kafka_cluster_partition_replicascount", "Replicas of the partition", ({ replicas }) => replicas.length),
    series("kafka_cluster_partition_underminisr", "1 if fewer replicas than min.insync.replicas are in sync", ({ isr }, requiredInSync) =>
      isr.length < requiredInSync ? 1 : 0,
    ),
    series("kafka_cluster_partition_atminisr", "1 if exactly min.insync.replicas are in sync", ({ isr }, requiredInSync) =>
      isr.length === requiredInSync ? 1 : 0,
    ),
  ];
}

/** A replica that is still being added does not count as out of sync. */
function isUnderReplicated({ replicas, isr, adding }: pb.PartitionRecord): boolean {
  return replicas.some((nodeId) => !isr.includes(nodeId) && !adding.includes(nodeId));
}
