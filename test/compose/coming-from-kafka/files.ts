/** A compose file for an image of Kafka or Redpanda, and how its users reach the broker. */
export interface KafkaFile {
  readonly name: string;
  /** The images that become `ottla`; nothing else in the file changes. */
  readonly images: readonly string[];
  /** Whether the ZooKeeper of the file stays: another program takes its place in the test. */
  readonly keepsZookeeper?: boolean;
  /** For programs on the host. */
  readonly onHost: string;
  /** For programs in other containers. */
  readonly inside: string;
  /** A container of the node at `inside`. */
  readonly service: string;
  /** The topics that the file makes, with their partitions. */
  readonly topics?: Readonly<Record<string, number>>;
  readonly brokers?: number;
  /** Whether records survive new containers. */
  readonly hasVolume?: boolean;
  /** Settings of librdkafka. */
  readonly login?: Readonly<Record<string, string>>;
}

export const files: readonly KafkaFile[] = [
  {
    name: "apache-defaults",
    images: ["apache/kafka"],
    onHost: "localhost:6092",
    inside: "broker:9092",
    service: "broker",
  },
  {
    name: "apache-init-topics",
    images: ["apache/kafka"],
    onHost: "localhost:6192",
    inside: "teahouse-kafka:9092",
    service: "kafka",
    topics: { teas: 3, prices: 1 },
    hasVolume: true,
  },
  {
    name: "apache-three-nodes",
    images: ["apache/kafka"],
    onHost: "localhost:6191,localhost:6291,localhost:6391",
    inside: "kettle-2:19092",
    service: "kettle-2",
    brokers: 3,
    hasVolume: true,
  },
  {
    name: "confluent-zookeeper",
    images: ["confluentinc/cp-kafka", "confluentinc/cp-zookeeper"],
    onHost: "localhost:6092",
    inside: "broker:29092",
    service: "broker",
    topics: { orders: 4, "orders.dlq": 1 },
  },
  {
    name: "confluent-three-brokers",
    images: ["confluentinc/cp-kafka", "confluentinc/cp-zookeeper"],
    onHost: "localhost:6191,localhost:6291,localhost:6391",
    inside: "cup-3:19092",
    service: "cup-3",
    brokers: 3,
    hasVolume: true,
  },
  {
    name: "confluent-run-script",
    images: ["confluentinc/cp-kafka"],
    onHost: "localhost:6092",
    inside: "pot:29092",
    service: "broker",
  },
  {
    name: "bitnami-volume",
    images: ["docker.io/bitnami/kafka"],
    onHost: "localhost:6094",
    inside: "kafka:9092",
    service: "kafka",
    hasVolume: true,
  },
  {
    name: "bitnami-passwords",
    images: ["bitnami/kafka"],
    onHost: "localhost:6092",
    inside: "kafka:9092",
    service: "kafka",
    login: { "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": "ann", "sasl.password": "oolong-1" },
  },
  {
    name: "wurstmeister-create-topics",
    images: ["wurstmeister/kafka"],
    keepsZookeeper: true,
    onHost: "localhost:6093",
    inside: "kafka:9092",
    service: "kafka",
    topics: { spoons: 2, saucers: 1 },
  },
  {
    name: "redpanda-rpk",
    images: ["docker.redpanda.com/redpandadata/redpanda"],
    onHost: "localhost:6092",
    inside: "redpanda:9092",
    service: "redpanda",
    topics: { leaves: 3 },
    hasVolume: true,
  },
];
