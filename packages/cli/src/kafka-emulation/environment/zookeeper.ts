import { UsageError } from "../../exit-codes.ts";
import { type KafkaVariables, NODE_PORT } from "./kafka-variables.ts";
import { throwIfNodesUnsecured } from "./node-security.ts";

/** What responds at `KAFKA_ZOOKEEPER_CONNECT`: an Ottla node that replaces ZooKeeper, or anything else. */
export type ZookeeperAnswer = "ottla" | "other";

/** A controller that replaces ZooKeeper adds this to its id, so that it does not collide with broker ids. */
const CONTROLLER_ID_BASE = 100_000;

/** Whether the variables configure ZooKeeper mode and not KRaft. */
export function needsZookeeper(kafka: KafkaVariables): boolean {
  return (
    kafka.get("zookeeper.connect") !== undefined &&
    kafka.get("process.roles") === undefined &&
    kafka.get("controller.quorum.voters") === undefined
  );
}

/**
 * Configures a broker whose variables are for ZooKeeper mode. It joins the Ottla controller that replaces ZooKeeper, or else forms a
 * cluster alone.
 * @returns the port for other nodes; null for a single broker
 * @throws UsageError if the variables suggest several brokers and there is no such controller
 */
export function joinByZookeeper(kafka: KafkaVariables, zookeeper: ZookeeperAnswer): number | null {
  const servers = (kafka.get("zookeeper.connect") ?? "").replace(/\/.*$/, "");
  if (zookeeper === "ottla") {
    // `take` removes the variable of a Kafka setting. `setOttlaIfUnset` sets one of Ottla's own variables, unless the user has set it.
    kafka.take("zookeeper.connect");
    throwIfNodesUnsecured(kafka);
    kafka.set("process.roles", "broker");
    kafka.set("controller.quorum.bootstrap.servers", servers);
    kafka.setOttlaIfUnset("OTTLA_NODE_LISTENERS", `0.0.0.0:${NODE_PORT}`);
    return NODE_PORT;
  }
  const evidence = evidenceOfOtherBrokers(kafka);
  if (evidence === null) return null;
  throw new UsageError(
    `${evidence}, so this is one of several brokers, and without ZooKeeper they do not find each other. Use the ottla image for the service at ${servers} too: it becomes the controller of the cluster. For a single broker remove that variable`,
  );
}

/**
 * Names a setting that suggests several brokers, or returns null. Without a controller each would create its own cluster, and the records
 * would be split between them.
 */
function evidenceOfOtherBrokers(kafka: KafkaVariables): string | null {
  const id = kafka.get("node.id");
  if (id !== undefined && Number(id) > 1) return `This is broker ${id}`;
  const replicationSettings = [
    "default.replication.factor",
    "offsets.topic.replication.factor",
    "transaction.state.log.replication.factor",
    "min.insync.replicas",
  ];
  const aboveOne = replicationSettings.find((name) => Number(kafka.get(name) ?? 1) > 1);
  return aboveOne === undefined ? null : `${kafka.variableOf(aboveOne)} is ${kafka.get(aboveOne)}`;
}

/**
 * If the variables are those of a ZooKeeper container, configures the node as a controller on ZooKeeper's client port, where the brokers
 * look for it.
 * @returns whether the node replaces ZooKeeper
 */
export function replaceZookeeper(kafka: KafkaVariables): boolean {
  const { env } = kafka;
  const port =
    env.ZOOKEEPER_CLIENT_PORT ??
    env.ZOO_PORT_NUMBER ??
    ((env.ALLOW_ANONYMOUS_LOGIN ?? env.ZOO_MY_ID ?? env.ZOO_SERVERS) ? "2181" : undefined);
  const brokerSettings = ["zookeeper.connect", "process.roles", "listeners", "advertised.listeners"];
  if (port === undefined || brokerSettings.some((name) => kafka.get(name) !== undefined)) return false;
  const id = Number(env.ZOOKEEPER_SERVER_ID ?? env.ZOO_MY_ID ?? env.ZOO_SERVER_ID ?? "1");
  // Splitting "server.1=host:2888:3888;2181" also yields the client port. Only parts with a host name or 0.0.0.0 count as servers.
  const servers = (env.ZOOKEEPER_SERVERS ?? env.ZOO_SERVERS ?? "")
    .split(/[\s,;]+/)
    .filter((server) => /[a-z]|\d\.\d/i.test(server.replace(/^server\.\d+=/, "")));
  if (servers.length > 1)
    throw new UsageError(
      `This container was one of ${servers.length} servers of ZooKeeper. One controller in their place is enough to begin with: keep one of these services, and name only that in KAFKA_ZOOKEEPER_CONNECT. For three controllers, set KAFKA_CONTROLLER_QUORUM_VOTERS on every node (docs/reference/kafka-images.md)`,
    );
  throwIfNodesUnsecured(kafka);
  kafka.set("process.roles", "controller");
  kafka.set("node.id", String(CONTROLLER_ID_BASE + id));
  kafka.setOttlaIfUnset("OTTLA_NODE_LISTENERS", `0.0.0.0:${port}`);
  return true;
}
