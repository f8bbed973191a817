import { UsageError } from "../../exit-codes.ts";
import { controllerListenerNames, type KafkaVariables, protocolsOf } from "./kafka-variables.ts";

/** Throws a UsageError if the Kafka settings secure the traffic between nodes, but OTTLA_NODE_SECURITY_PROTOCOL is not set. */
export function throwIfNodesUnsecured(kafka: KafkaVariables): void {
  // Such as "The listener CONTROLLER speaks SSL".
  const securedPhrase = securedInternalListener(kafka) ?? securedZookeeper(kafka);
  if (securedPhrase === null || kafka.isSetByUser("OTTLA_NODE_SECURITY_PROTOCOL")) return;
  throw new UsageError(
    `${securedPhrase} between nodes. Ottla's nodes authenticate each other with their own certificates: create them with ottla cert, and set OTTLA_NODE_SECURITY_PROTOCOL=SSL (docs/operations/security.md). OTTLA_NODE_SECURITY_PROTOCOL=PLAINTEXT leaves the nodes open to everybody who reaches their port`,
  );
}

/** A controller replaces ZooKeeper, so it must be secured if ZooKeeper was.
 * @returns a phrase that names the variable which secures ZooKeeper; null if there is none */
function securedZookeeper(kafka: KafkaVariables): string | null {
  const variables = [
    ...["zookeeper.set.acl", "zookeeper.ssl.client.enable"].map((name) => kafka.variableOf(name)),
    "ZOO_ENABLE_AUTH",
    "ZOO_TLS_CLIENT_ENABLE",
    "ZOOKEEPER_SECURE_CLIENT_PORT",
    "ZOOKEEPER_REQUIRE_CLIENT_AUTH_SCHEME",
  ];
  const secured = variables.find((variable) => !/^(false|no|0|)$/i.test(kafka.env[variable] ?? ""));
  return secured === undefined ? null : `${secured} protects the traffic`;
}

/** Whether every listener for clients requires SASL authentication. */
export function allClientsNeedSasl(kafka: KafkaVariables): boolean {
  const protocols = protocolsOf(kafka);
  const controllers = controllerListenerNames(kafka);
  const given = kafka.list("listeners");
  const names = (given.length > 0 ? given : kafka.list("advertised.listeners")).map((entry) => entry.replace(/:\/\/.*$/, "").toUpperCase());
  const ofClients = names.filter((name) => !controllers.includes(name));
  return ofClients.length > 0 && ofClients.every((name) => (protocols.get(name) ?? name).startsWith("SASL_"));
}

/** @returns a phrase that names the controller or inter-broker listener that uses TLS or SASL; null if none does */
export function securedInternalListener(kafka: KafkaVariables): string | null {
  const protocols = protocolsOf(kafka);
  const interBroker = kafka.get("inter.broker.listener.name") ?? kafka.get("security.inter.broker.protocol") ?? "PLAINTEXT";
  const protocolOf = (name: string): string => protocols.get(name) ?? name;
  const secured = [...controllerListenerNames(kafka), interBroker.toUpperCase()].find((name) => /^(SASL_|SSL)/.test(protocolOf(name)));
  return secured === undefined ? null : `The listener ${secured} speaks ${protocolOf(secured)}`;
}
