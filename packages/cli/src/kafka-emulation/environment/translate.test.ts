import { readFileSync } from "node:fs";
import { clientAuthOf, configOfListener, initialUsers, type NodeConfig } from "@ottla/settings";
import { expect, test } from "vitest";
import { nodeConfig } from "../../node-config.ts";
import { imageDefaults } from "./kafka-variables.ts";
import type { ContainerHost } from "./surroundings.ts";
import { translateVariables, type Translated } from "./translate.ts";

const alone: ContainerHost = {
  hostName: "4b7e1c2d9f00",
  mounts: ["/", "/data", "/etc/hosts"],
  askZookeeper: () => Promise.resolve("other"),
  exists: () => false,
  ownerIfUnwritable: () => null,
  readFile: (path) => `no file is read in this test, not ${path}`,
};

/** The node of a container of the image with these variables. */
async function nodeWith(
  env: Readonly<Record<string, string>>,
  around: Partial<ContainerHost> = {},
): Promise<Translated & { config: NodeConfig; warnings: string }> {
  const translated = await translateVariables({ ...imageDefaults, ...env }, { ...alone, ...around });
  const { config, warnings } = await nodeConfig({}, undefined, translated.env);
  return { ...translated, config, warnings: warnings.join("\n") };
}

const at = ({ host, port }: { host: string; port: number }): string => `${host}:${port}`;
const named = (listener: { name: string; host: string; port: number }): string => `${listener.name}://${at(listener)}`;

const kraft = {
  KAFKA_NODE_ID: "4",
  KAFKA_PROCESS_ROLES: "broker,controller",
  KAFKA_CONTROLLER_QUORUM_VOTERS: "4@tea-broker:9093",
  KAFKA_LISTENERS: "INSIDE://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093,HOST://0.0.0.0:9094",
  KAFKA_ADVERTISED_LISTENERS: "INSIDE://tea-broker:9092,HOST://localhost:9094",
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "CONTROLLER:PLAINTEXT,INSIDE:PLAINTEXT,HOST:PLAINTEXT",
  KAFKA_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
  KAFKA_INTER_BROKER_LISTENER_NAME: "INSIDE",
};

test("the variables of a KRaft broker become the node's id, listeners, voters and controller port", async () => {
  const { config } = await nodeWith(kraft);
  expect(config.nodeId).toBe(4);
  expect(config.listeners.map(named)).toEqual(["INSIDE://0.0.0.0:9092", "HOST://0.0.0.0:9094"]);
  expect(config.advertisedListeners.map(named)).toEqual(["INSIDE://tea-broker:9092", "HOST://localhost:9094"]);
  expect(config.controllerQuorumVoters).toEqual([{ nodeId: 4, address: { host: "tea-broker", port: 9093 } }]);
  expect(config.nodeListeners.map(at)).toEqual(["0.0.0.0:9093"]);
});

test("Ottla's gRPC and HTTP ports move when Kafka's listeners use them, and a note gives the new ports", async () => {
  const { config, notes } = await nodeWith(kraft);
  expect([config.grpcListeners, config.httpListeners].flat().map(at)).toEqual(["0.0.0.0:9193", "0.0.0.0:9194"]);
  expect(notes.join("\n")).toMatch(/own clients at 9193, health and metrics at 9194/);
});

test("CLUSTER_ID and the variables of Redpanda are named as having no effect", async () => {
  const { notes } = await nodeWith({
    CLUSTER_ID: "MkU3OEVBNTcwNTJENDM2Qk",
    REDPANDA_ENVIRONMENT: "dev",
    REDPANDA_SERVICE_HOST: "10.0.0.1",
  });
  expect(notes).toEqual([expect.stringMatching(/no effect here: CLUSTER_ID \(.*\); REDPANDA_ENVIRONMENT \([^;]*$/)]);
});

test("an environment without Kafka variables is left unchanged", async () => {
  const { config, notes, env } = await nodeWith({ OTTLA_NODE_ID: "3" });
  expect(env).toEqual({ ...imageDefaults, OTTLA_NODE_ID: "3" });
  expect(notes).toEqual([]);
  expect(config.dataDir).toBe("/data");
});

test("the Dockerfile sets the same defaults that the translation treats as not set by the user", () => {
  const dockerfile = readFileSync(new URL("../../../../../Dockerfile", import.meta.url), "utf8");
  for (const [name, value] of Object.entries(imageDefaults)) expect(dockerfile).toContain(`${name}=${value}`);
  expect(dockerfile).toContain("OTTLA_REPLACES_KAFKA=true");
});

test("what a user has written for Ottla comes before Kafka's variables", async () => {
  const { config } = await nodeWith(
    { ...kraft, OTTLA_LISTENERS: "INSIDE://:7000,HOST://:7001", OTTLA_NODE_ID: "9", OTTLA_DATA_DIR: "/mine" },
    { mounts: ["/bitnami/kafka"] },
  );
  expect(config.listeners.map(named)).toEqual(["INSIDE://0.0.0.0:7000", "HOST://0.0.0.0:7001"]);
  expect(config).toMatchObject({ nodeId: 9, dataDir: "/mine" });
});

test.each([
  [
    "Confluent opens the advertised ports",
    { KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://tea:29092,PLAINTEXT_HOST://localhost:9092" },
    ["PLAINTEXT://0.0.0.0:29092", "PLAINTEXT_HOST://0.0.0.0:9092"],
  ],
  ["Bitnami opens 9092", { KAFKA_CFG_ADVERTISED_LISTENERS: "PLAINTEXT://localhost:19092" }, ["PLAINTEXT://0.0.0.0:9092"]],
  [
    "a host and a port were settings once",
    { KAFKA_ADVERTISED_HOST_NAME: "10.0.0.7", KAFKA_ADVERTISED_PORT: "9099" },
    ["PLAINTEXT://0.0.0.0:9092"],
  ],
  ["nothing is given", { KAFKA_NUM_PARTITIONS: "3" }, ["PLAINTEXT://0.0.0.0:9092"]],
])("without KAFKA_LISTENERS, %s", async (_, env, listeners) => {
  const { config } = await nodeWith(env);
  expect(config.listeners.map(named)).toEqual(listeners);
});

test("an advertised listener without a host is dropped, so that the node advertises the address that each client used", async () => {
  const { config } = await nodeWith({
    KAFKA_LISTENERS: "INSIDE://:9092,OUTSIDE://:9094",
    KAFKA_ADVERTISED_LISTENERS: "INSIDE://:9092,OUTSIDE://localhost:9094",
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT",
  });
  expect(config.advertisedListeners.map(named)).toEqual(["OUTSIDE://localhost:9094"]);
});

test.each([
  ["/var/lib/kafka/data", {}, "/var/lib/kafka/data/ottla"],
  ["/bitnami/kafka", {}, "/bitnami/kafka/ottla"],
  ["/var/lib/redpanda/data", {}, "/var/lib/redpanda/data/ottla"],
  ["/srv/tea", { KAFKA_LOG_DIRS: "/srv/tea/logs" }, "/srv/tea/ottla"],
  ["/data", { KAFKA_LOG_DIRS: "/tmp/kraft-combined-logs" }, "/data"],
  ["/elsewhere", {}, "/data"],
])("a volume at %s with %j keeps the data in %s", async (mount, env, directory) => {
  const { config } = await nodeWith(env, { mounts: ["/", "/data", mount] });
  expect(config.dataDir).toBe(directory);
});

test("a volume that belongs to another user is rejected, and the error gives the Compose line that fixes it", async () => {
  await expect(nodeWith({}, { mounts: ["/bitnami/kafka"], ownerIfUnwritable: () => 1001 })).rejects.toThrow(
    /\/bitnami\/kafka belongs to user 1001.*user: "1001"/,
  );
});

test("records of Kafka on the volume are named, because they are not read", async () => {
  const exists = (path: string): boolean => path === "/bitnami/kafka/data/meta.properties";
  const { notes } = await nodeWith({}, { mounts: ["/bitnami/kafka"], exists });
  expect(notes.join("\n")).toMatch(/\/bitnami\/kafka\/data contains Kafka's records.*ottla mirror/);
  const later = await nodeWith({}, { mounts: ["/bitnami/kafka"], exists: () => true });
  expect(later.notes).toEqual([]);
});

test("variables without a meaning here are named once, with the reason", async () => {
  const { notes, warnings } = await nodeWith({
    KAFKA_HEAP_OPTS: "-Xmx512M",
    KAFKA_JMX_PORT: "9101",
    KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: "1",
    KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: "0",
    KAFKA_LOG_RETENTION_HOURS: "12",
  });
  expect(notes).toHaveLength(1);
  expect(notes[0]).toMatch(/KAFKA_HEAP_OPTS, KAFKA_JMX_PORT \(there is no JVM\)/);
  expect(notes[0]).toMatch(/KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR \(offsets and transactions are stored by the controllers/);
  expect(notes[0]).not.toContain("RETENTION_HOURS");
  expect(warnings).not.toMatch(/KAFKA_HEAP|KAFKA_OFFSETS|KAFKA_GROUP/);
});

const withZookeeper = {
  KAFKA_BROKER_ID: "1",
  KAFKA_ZOOKEEPER_CONNECT: "zoo:2181/tea",
  KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://localhost:9092",
};

test("a single broker needs no ZooKeeper", async () => {
  const { config } = await nodeWith({ ...withZookeeper, KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: "1" });
  expect(config).toMatchObject({ nodeId: 1, processRoles: ["controller", "broker"] });
});

test("a broker of a ZooKeeper cluster with several brokers joins an Ottla controller at ZooKeeper's address, and is rejected without one", async () => {
  const second = { ...withZookeeper, KAFKA_BROKER_ID: "2" };
  await expect(nodeWith(second)).rejects.toThrow(/This is broker 2.*ottla image for the service at zoo:2181/);
  await expect(nodeWith({ ...withZookeeper, KAFKA_DEFAULT_REPLICATION_FACTOR: "3" })).rejects.toThrow(
    /KAFKA_DEFAULT_REPLICATION_FACTOR is 3/,
  );
  const { config } = await nodeWith(second, { askZookeeper: () => Promise.resolve("ottla") });
  expect(config).toMatchObject({ nodeId: 2, processRoles: ["broker"], controllerQuorumBootstrapServers: [{ host: "zoo", port: 2181 }] });
  expect(config.nodeListeners.map(at)).toEqual(["0.0.0.0:9095"]);
});

test("with a list of voters nobody asks for ZooKeeper", async () => {
  const voters = { KAFKA_BROKER_ID: "2", KAFKA_CONTROLLER_QUORUM_VOTERS: "1@cup-1:9095,2@cup-2:9095,3@cup-3:9095" };
  const { config } = await nodeWith({ ...withZookeeper, ...voters }, { askZookeeper: () => Promise.reject(new Error("asked")) });
  expect(config).toMatchObject({ nodeId: 2, processRoles: ["controller", "broker"] });
  expect(config.nodeListeners.map(at)).toEqual(["0.0.0.0:9095"]);
});

test("a broker keeps the roles of its first start, whatever now runs at ZooKeeper's address", async () => {
  const founded = await nodeWith(withZookeeper, {
    exists: (path) => /^\/data\/(controller|meta.properties)$/.test(path),
    askZookeeper: () => Promise.resolve("ottla"),
  });
  expect(founded.config.processRoles).toEqual(["controller", "broker"]);
  const joined = await nodeWith(withZookeeper, { exists: (path) => path === "/data/meta.properties" });
  expect(joined.config.processRoles).toEqual(["broker"]);
});

test.each([
  ["Confluent's", { ZOOKEEPER_CLIENT_PORT: "22181", ZOOKEEPER_TICK_TIME: "2000" }, "0.0.0.0:22181"],
  ["Bitnami's", { ALLOW_ANONYMOUS_LOGIN: "yes" }, "0.0.0.0:2181"],
  ["ZooKeeper's own", { ZOO_MY_ID: "1", ZOO_SERVERS: "server.1=0.0.0.0:2888:3888;2181" }, "0.0.0.0:2181"],
])("the container of %s image becomes the controller, at the same port", async (_, env, listener) => {
  const { config } = await nodeWith(env);
  expect(config).toMatchObject({ nodeId: 100_001, processRoles: ["controller"] });
  expect(config.nodeListeners.map(at)).toEqual([listener]);
});

test.each(["a:2888:3888;b:2888:3888", "server.1=172.20.0.2:2888:3888;2181 server.2=172.20.0.3:2888:3888;2181"])(
  "a container that was one of several servers of ZooKeeper is refused: %s",
  async (servers) => {
    await expect(nodeWith({ ZOO_MY_ID: "1", ZOO_SERVERS: servers })).rejects.toThrow("one of 2 servers of ZooKeeper");
  },
);

test("Kafka 4 names the controllers without ids", async () => {
  const servers = { ...kraft, KAFKA_CONTROLLER_QUORUM_VOTERS: "", KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: "tea-broker:9093" };
  const { config } = await nodeWith(servers);
  expect(config.controllerQuorumVoters).toEqual([{ nodeId: 4, address: { host: "tea-broker", port: 9093 } }]);
  await expect(nodeWith({ ...servers, KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: "a:9093,b:9093" })).rejects.toThrow(
    /KAFKA_CONTROLLER_QUORUM_VOTERS.*1@a:9093,2@b:9093/,
  );
});

const withPasswords = {
  KAFKA_CFG_NODE_ID: "0",
  KAFKA_CFG_PROCESS_ROLES: "controller,broker",
  KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: "0@tea:9093",
  KAFKA_CFG_LISTENERS: "CLIENT://:9092,CONTROLLER://:9093",
  KAFKA_CFG_ADVERTISED_LISTENERS: "CLIENT://tea:9092",
  KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: "CONTROLLER:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT",
  KAFKA_CFG_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
  KAFKA_CFG_INTER_BROKER_LISTENER_NAME: "CLIENT",
  KAFKA_CLIENT_USERS: "ann,bob",
  KAFKA_CLIENT_PASSWORDS: "oolong,assam",
};

test("when Kafka's listener requires SASL, gRPC requires it too, and the node listener stays on loopback", async () => {
  const { config } = await nodeWith(withPasswords);
  expect(initialUsers(config.saslInitialUsers)).toEqual([
    { user: "ann", password: "oolong" },
    { user: "bob", password: "assam" },
  ]);
  expect(config.grpcSecurityProtocol).toBe("SASL_PLAINTEXT");
  expect(config.nodeListeners.map(at)).toEqual(["127.0.0.1:9093"]);
  const openController = {
    ...withPasswords,
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: "CONTROLLER:PLAINTEXT,CLIENT:SASL_PLAINTEXT",
    KAFKA_CFG_INTER_BROKER_LISTENER_NAME: "",
  };
  expect((await nodeWith(openController)).config.nodeListeners.map(at)).toEqual(["127.0.0.1:9093"]);
});

test("several nodes with SASL between them are rejected until OTTLA_NODE_SECURITY_PROTOCOL is set", async () => {
  const two = { ...withPasswords, KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: "0@tea:9093,1@milk:9093" };
  await expect(nodeWith(two)).rejects.toThrow(/CONTROLLER speaks SASL_PLAINTEXT.*ottla cert.*OTTLA_NODE_SECURITY_PROTOCOL/);
  const { config } = await nodeWith({ ...two, OTTLA_NODE_SECURITY_PROTOCOL: "PLAINTEXT" });
  expect(config.nodeListeners.map(at)).toEqual(["0.0.0.0:9093"]);
});

test("users come from the JAAS file that Java would read, but not ZooKeeper's", async () => {
  const jaas = `KafkaServer {
  org.apache.kafka.common.security.plain.PlainLoginModule required
  username="broker" password="x" user_broker="x" user_ann="ool\\"ong";
};
Client { org.apache.zookeeper.server.auth.DigestLoginModule required user_zoo="y"; };`;
  const { config } = await nodeWith(
    {
      KAFKA_LISTENERS: "SASL_PLAINTEXT://:9092",
      KAFKA_ADVERTISED_LISTENERS: "SASL_PLAINTEXT://localhost:9092",
      KAFKA_OPTS: "-Djava.security.auth.login.config=/etc/kafka/jaas.conf -Xmx1g",
    },
    { readFile: (path) => (path === "/etc/kafka/jaas.conf" ? jaas : "") },
  );
  expect(initialUsers(config.saslInitialUsers)).toEqual([
    { user: "broker", password: "x" },
    { user: "ann", password: 'ool"ong' },
  ]);
});

test("a listener that asks for passwords while nobody has one is pointed out", async () => {
  const { notes } = await nodeWith({ ...withPasswords, KAFKA_CLIENT_USERS: "", KAFKA_CLIENT_PASSWORDS: "" });
  expect(notes.join("\n")).toContain("set KAFKA_CLIENT_USERS and KAFKA_CLIENT_PASSWORDS");
});

test("a certificate is found by the name of its file, as in Kafka's images", async () => {
  const { config } = await nodeWith(
    {
      KAFKA_ADVERTISED_LISTENERS: "SSL://localhost:9092",
      KAFKA_SSL_KEYSTORE_FILENAME: "tea.jks",
      KAFKA_SSL_KEYSTORE_CREDENTIALS: "tea_creds",
      KAFKA_SSL_KEY_CREDENTIALS: "tea_creds",
      KAFKA_SSL_TRUSTSTORE_FILENAME: "trust.jks",
      KAFKA_SSL_TRUSTSTORE_CREDENTIALS: "tea_creds",
    },
    { readFile: (path) => (path === "/etc/kafka/secrets/tea_creds" ? "leaves\n" : "") },
  );
  expect(config).toMatchObject({ sslKeystoreLocation: "/etc/kafka/secrets/tea.jks", sslKeystoreType: "PKCS12", sslTruststoreLocation: "" });
  expect(config.sslKeystorePassword.reveal()).toBe("leaves");
  expect(config.grpcSecurityProtocol).toBe("SSL");
});

test("Bitnami's image asks clients for certificates unless it is told not to, and so does the node", async () => {
  const env = {
    KAFKA_CFG_LISTENERS: "CLIENT://:9092",
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: "CLIENT:SSL",
    KAFKA_TLS_TYPE: "PEM",
    KAFKA_CERTIFICATE_PASSWORD: "leaves",
  };
  const exists = (path: string): boolean => path === "/bitnami/kafka/config/certs/kafka.keystore.pem";
  const { config } = await nodeWith(env, { exists });
  expect(config).toMatchObject({
    sslClientAuth: "required",
    sslKeystoreLocation: "/bitnami/kafka/config/certs/kafka.keystore.pem",
    sslKeyLocation: "/bitnami/kafka/config/certs/kafka.keystore.key",
    sslTruststoreLocation: "/bitnami/kafka/config/certs/kafka.truststore.pem",
  });
  expect((await nodeWith({ ...env, KAFKA_TLS_CLIENT_AUTH: "none" }, { exists })).config.sslClientAuth).toBe("none");
});

test("authorities in a file of Java's are refused with the command that converts them", async () => {
  const asksForCertificates = {
    KAFKA_ADVERTISED_LISTENERS: "SSL://localhost:9092",
    KAFKA_SSL_KEYSTORE_FILENAME: "tea.jks",
    KAFKA_SSL_TRUSTSTORE_FILENAME: "trust.jks",
    KAFKA_SSL_CLIENT_AUTH: "required",
  };
  await expect(nodeWith(asksForCertificates)).rejects.toThrow(/ssl.truststore.type=JKS .*openssl pkcs12/);
});

const certified = {
  KAFKA_ADVERTISED_LISTENERS: "TEA_HOST://localhost:9092",
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "TEA_HOST:SSL,OPEN:SSL",
  KAFKA_LISTENER_NAME_TEA_HOST_SSL_CLIENT_AUTH: "required",
};

test("where a listener has settings of its own for certificates, the one for gRPC has them too", async () => {
  const { config } = await nodeWith({
    ...certified,
    KAFKA_LISTENER_NAME_TEA_HOST_SSL_KEYSTORE_LOCATION: "/secrets/tea.pem",
    KAFKA_LISTENER_NAME_TEA_HOST_SSL_TRUSTSTORE_LOCATION: "/secrets/ca.pem",
  });
  expect(configOfListener(config, "grpc")).toMatchObject({
    grpcSecurityProtocol: "SSL",
    sslClientAuth: "required",
    sslKeystoreLocation: "/secrets/tea.pem",
    sslTruststoreLocation: "/secrets/ca.pem",
  });
});

test("gRPC requires client certificates from the node's truststore if a Kafka listener requires them", async () => {
  const env = { ...certified, KAFKA_SSL_KEYSTORE_LOCATION: "/secrets/tea.pem", KAFKA_SSL_TRUSTSTORE_LOCATION: "/secrets/ca.pem" };
  const { config } = await nodeWith(env);
  expect([config.sslTruststoreLocation, clientAuthOf(config, "grpc")]).toEqual(["/secrets/ca.pem", "required"]);
  const beside = await nodeWith({ ...env, KAFKA_ADVERTISED_LISTENERS: "TEA_HOST://localhost:9092,OPEN://tea:19092" });
  expect(clientAuthOf(beside.config, "grpc")).toBe("required");
});

test("if gRPC requires a login, so does the image's default Kafka listener", async () => {
  const { config } = await nodeWith({ OTTLA_GRPC_SECURITY_PROTOCOL: "SASL_PLAINTEXT" });
  expect(config.listeners.map(({ name }) => config.listenerSecurityProtocolMap.get(name))).toEqual(["SASL_PLAINTEXT"]);
});

test("with a PLAINTEXT listener beside a secured one, gRPC and node.listeners stay PLAINTEXT", async () => {
  const { config } = await nodeWith({
    ...withPasswords,
    KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: "0@tea:9093,1@milk:9093",
    KAFKA_CFG_LISTENERS: "CLIENT://:9092,CONTROLLER://:9093,INSIDE://:29092",
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: "CONTROLLER:PLAINTEXT,CLIENT:SASL_PLAINTEXT,INSIDE:PLAINTEXT",
    KAFKA_CFG_INTER_BROKER_LISTENER_NAME: "INSIDE",
  });
  expect(config).toMatchObject({ grpcSecurityProtocol: "PLAINTEXT", inheritsLogin: { http: true, node: false } });
});

test("the map of protocols may have spaces around its colons, as in Kafka", async () => {
  const { config } = await nodeWith({
    ...withPasswords,
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: "CONTROLLER: SASL_PLAINTEXT, CLIENT : SASL_PLAINTEXT",
  });
  expect([config.listenerSecurityProtocolMap.get("CLIENT"), config.grpcSecurityProtocol]).toEqual(["SASL_PLAINTEXT", "SASL_PLAINTEXT"]);
});

test("without an advertised port, clients are told the one that the broker opens", async () => {
  const { config } = await nodeWith({ KAFKA_ADVERTISED_HOST_NAME: "tea", KAFKA_PORT: "19092" });
  expect([...config.listeners, ...config.advertisedListeners].map(at)).toEqual(["0.0.0.0:19092", "tea:19092"]);
});

test.each([";", " ", "\n", "$'\\n'"])(
  "with KAFKA_CREATE_TOPICS_SEPARATOR %j, a topic can have cleanup.policy=compact,delete",
  async (separator) => {
    const { topics } = await nodeWith({
      KAFKA_CREATE_TOPICS: ["orders:3:1", "prices:1:1:compact,delete"].join(separator.length === 1 ? separator : "\n"),
      KAFKA_CREATE_TOPICS_SEPARATOR: separator,
    });
    expect(topics).toMatchObject([{ name: "orders" }, { name: "prices", configs: { "cleanup.policy": "compact,delete" } }]);
  },
);

test("topics to create are read, and a wrong entry is named", async () => {
  const { topics } = await nodeWith({ KAFKA_CREATE_TOPICS: "orders:3:1, prices:1:1:compact" });
  expect(topics).toEqual([
    { name: "orders", partitions: 3, replicationFactor: 1 },
    { name: "prices", partitions: 1, replicationFactor: 1, configs: { "cleanup.policy": "compact" } },
  ]);
  await expect(nodeWith({ KAFKA_CREATE_TOPICS: "orders:three" })).rejects.toThrow(/"orders:three".*orders:3:1/);
});

test("a larger KAFKA_MESSAGE_MAX_BYTES raises the gRPC message limit too", async () => {
  const { config } = await nodeWith({ KAFKA_MESSAGE_MAX_BYTES: "20971520" });
  expect(config.messageMaxBytes).toBe(20_971_520);
  expect(config.grpcMaxMessageBytes).toBeGreaterThan(20_971_520);
});

test.each([
  [{ ...kraft, KAFKA_CREATE_TOPIC_POLICY_CLASS_NAME: "com.example.Policy" }, "KAFKA_CREATE_TOPIC_POLICY_CLASS_NAME"],
  [{ ...kraft, KAFKA_OPTS: "-Dcom.sun.net.ssl.checkRevocation=true" }, "OTTLA_SSL_CRL_LOCATION"],
  [{ ZOO_MY_ID: "1", ZOO_ENABLE_AUTH: "yes" }, "OTTLA_NODE_SECURITY_PROTOCOL"],
  [{ KAFKA_ZOOKEEPER_CONNECT: "zoo:2181", KAFKA_ZOOKEEPER_SET_ACL: "true" }, "OTTLA_NODE_SECURITY_PROTOCOL"],
])("a container does not start without a protection that its variables ask for: %j", async (env, named) => {
  await expect(nodeWith(env, { askZookeeper: () => Promise.resolve("ottla") })).rejects.toThrow(named);
});

test("KAFKA_DELETE_TOPIC_ENABLE and Bitnami's client authentication for one listener are honored", async () => {
  expect((await nodeWith({ ...kraft, KAFKA_DELETE_TOPIC_ENABLE: "false" })).config.deleteTopicEnable).toBe(false);
  const { config } = await nodeWith({ ...kraft, ALLOW_PLAINTEXT_LISTENER: "yes", KAFKA_TLS_HOST_CLIENT_AUTH: "required" });
  expect(clientAuthOf(config, "HOST")).toBe("required");
});
