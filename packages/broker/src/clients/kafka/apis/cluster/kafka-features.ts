/** A feature from which Kafka's clients and tools conclude what a cluster supports. */
interface KafkaFeature {
  readonly name: string;
  readonly level: number;
}

/** The features and levels that a cluster reports to Kafka's clients. They follow from what Ottla supports, so they cannot be set. */
export const KAFKA_FEATURES: readonly KafkaFeature[] = [
  // The level of Kafka 4.4, which tells clients which release this cluster resembles. It is unrelated to Ottla's own metadata.version.
  { name: "metadata.version", level: 33 },
  // Controllers can be added and removed (KIP-853).
  { name: "kraft.version", level: 1 },
  // Replicas that left the ISR with all acknowledged records may still lead (KIP-966).
  { name: "eligible.leader.replicas.version", level: 1 },
  // The consumer protocol, in which the controllers assign the partitions (KIP-848).
  { name: "group.version", level: 1 },
  // Partitions join a transaction with their first batch, and every transaction has an epoch of its own (KIP-890). Java's producers and
  // franz-go look for it.
  { name: "transaction.version", level: 2 },
  // Groups whose members share the records of each partition (KIP-932), with dead-letter topics (KIP-1191).
  { name: "share.version", level: 2 },
];
