import { addresses } from "../addresses.ts";
import { bool, int, list, long, oneOf, string } from "../setting-types.ts";
import { listeners, protocolMap, SECURITY_PROTOCOLS } from "../listeners.ts";

const minute = 60_000;
const KiB = 1024;
const MiB = 1024 * KiB;

const LEADER_SELECTOR = "org.apache.kafka.common.replica.LeaderSelector";
export const RACK_AWARE_SELECTOR = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

/**
 * The settings for the listeners of a node and their limits. Each key is a setting's name in camel case: `grpcListeners` is grpc.listeners.
 * - `names` are the listener names that an address may have before `://`.
 * - `use` says whether the node listens on the addresses or advertises them. Only an address to listen on may have port 0.
 * - `defaultText` is what the documentation shows as the default.
 */
export const networkSettings = {
  listeners: listeners({
    use: "listen",
    defaultText: "PLAINTEXT://127.0.0.1:9092; a free port when grpc.listeners is set to another port than 9093",
    doc: "Where Kafka's clients connect: NAME://host:port, as in Kafka. For each broker, a client is given the address of the listener with the same name as the one it connected to. Loopback by default, because the default listener has neither encryption nor authentication; SSL://:9092 opens it to the network with TLS. The default listener, like any entry without a name, requires a login if another listener does. Port 0 picks a free port.",
  }),
  advertisedListeners: listeners({
    use: "advertise",
    defaultText: "(none)",
    doc: "The addresses at which Kafka's clients reach this node, if they differ from listeners, as behind a container's port mapping or a proxy. For a listener that is not listed here, this node advertises to each client the address at which that client's connection arrived (localhost for clients on the host of a Docker Desktop container), and other nodes advertise the address in listeners.",
  }),
  listenerSecurityProtocolMap: protocolMap({
    doc: "The protocol of each listener name, for your own names such as INTERNAL:PLAINTEXT,EXTERNAL:SSL. SSL is TLS, with the certificate of ssl.keystore.location or of listener.name.external.ssl.keystore.location.",
  }),
  socketRequestMaxBytes: int({
    default: 100 * MiB,
    min: KiB,
    doc: "The largest request of a Kafka client, in bytes; a connection that announces a larger one is closed. Requests without records are limited to 16 MiB.",
  }),
  grpcListeners: addresses({
    default: [{ host: "127.0.0.1", port: 9093 }],
    names: ["GRPC", "PLAINTEXT"],
    use: "listen",
    allowEmpty: false,
    doc: "Where gRPC clients, such as @ottla/client, connect. Loopback by default; 0.0.0.0:9093 opens it to the network; set grpc.security.protocol too. Port 0 picks a free port.",
  }),
  grpcSecurityProtocol: oneOf(SECURITY_PROTOCOLS, {
    default: "PLAINTEXT",
    doc: "The protocol of grpc.listeners, by Kafka's names: SSL is TLS, and the names with SASL require clients to authenticate. With PLAINTEXT or SASL_PLAINTEXT, a node that has ssl.keystore.location accepts connections with and without TLS, so that clients can migrate one by one. If it is not set and another listener requires a login, gRPC gets the protocol and the certificate of that listener. On the network it also gets SSL if all Kafka listeners have it.",
  }),
  grpcAdvertisedListeners: addresses({
    default: [],
    defaultText: "(none)",
    names: ["GRPC", "PLAINTEXT"],
    use: "advertise",
    allowEmpty: true,
    doc: "The addresses at which gRPC clients reach this node, if they differ from grpc.listeners, as behind a container's port mapping or a proxy. Without it, a client keeps using the address that it connected to.",
  }),
  httpListeners: addresses({
    default: [{ host: "127.0.0.1", port: 9094 }],
    names: ["HTTP", "PLAINTEXT"],
    use: "listen",
    allowEmpty: true,
    doc: "Where /healthz, /readyz and /metrics are served. On loopback, requests for public host names are refused, because web pages could send them. If empty, there is no HTTP listener. Port 0 picks a free port.",
  }),
  httpApiEnable: oneOf(["auto", "local", "true", "false"], {
    default: "auto",
    doc: "Which clients may use the HTTP API under /api. local: only programs on this machine. Requests that a proxy has forwarded are rejected. true: everybody who can reach http.listeners, with the same ACLs, quotas and authentication as on the other listeners. auto: like local, but like false if http.listeners is set, because that port may have been opened only for metrics. If grpc.listeners requires authentication, so does the API.",
  }),
  httpApiReadOnly: bool({
    default: false,
    doc: "Whether the HTTP API, and with it the web console, is read-only: it then writes no records and changes nothing, regardless of the user's permissions.",
  }),
  httpApiOrigins: list({
    default: [],
    doc: "Web pages that may use the HTTP API, by their origin, such as https://dashboard.example. Requests from other origins are refused.",
  }),
  httpSecurityProtocol: oneOf(SECURITY_PROTOCOLS, {
    default: "PLAINTEXT",
    doc: "The protocol of http.listeners, as with grpc.security.protocol. /healthz and /readyz answer without authentication. If it is not set and another listener requires a login, so do the HTTP API and the schema registry.",
  }),
  schemaRegistryListeners: addresses({
    default: [],
    defaultText: "(none)",
    names: ["HTTP", "PLAINTEXT"],
    use: "listen",
    allowEmpty: true,
    doc: "Where a broker serves the schema registry alone, at /, such as 0.0.0.0:8081. It does so whatever http.api.enable and http.api.read.only say, with the TLS of http.listeners (http.security.protocol), and requires authentication if the HTTP API does. Without it the registry is at /registry, wherever the HTTP API is. Port 0 picks a free port.",
  }),
  schemaRegistryHostNames: list({
    default: [],
    doc: "Further host names by which clients reach schema.registry.listeners, such as registry.example.com; * for any. IP addresses, names without a dot and the names in this node's listener settings always work. Other names are rejected, because web pages could send such requests (DNS rebinding).",
  }),
  nodeListeners: addresses({
    default: [],
    defaultText: "127.0.0.1:9095, or derived from this node's entry in controller.quorum.voters",
    names: ["NODE", "PLAINTEXT"],
    use: "listen",
    allowEmpty: false,
    doc: "Where the other nodes of the cluster reach this one; it is not for clients. By default the node listens on the port of its entry in controller.quorum.voters: on loopback if the host there is loopback, otherwise on every interface. A node that is not named there uses 127.0.0.1:9095, or a free port when grpc.listeners is set. Port 0 picks a free port.",
  }),
  nodeSecurityProtocol: oneOf(["PLAINTEXT", "SSL"], {
    default: "PLAINTEXT",
    doc: "The protocol between the nodes of the cluster. SSL is mutual TLS: a peer is refused unless its certificate contains the node id that it claims (URI urn:ottla:node:ID). With PLAINTEXT, two nodes still use TLS if both have ssl.keystore.location and ssl.truststore.location. So a cluster migrates in two rolling restarts: first add the certificates, then set SSL. If another listener requires a login, it must be set before the node can have peers.",
  }),
  nodeAdvertisedListeners: addresses({
    default: [],
    defaultText: "(as in controller.quorum.voters, else node.listeners)",
    names: ["NODE", "PLAINTEXT"],
    use: "advertise",
    allowEmpty: true,
    doc: "The address at which the other nodes reach this one, if it differs from node.listeners.",
  }),
  brokerRack: string({
    default: "",
    allowEmpty: true,
    doc: "The rack or zone of this node, reported to clients with the metadata. Replicas are spread over racks, and replica.selector.class lets consumers read from a replica in their own rack.",
  }),
  replicaSelectorClass: oneOf([LEADER_SELECTOR, RACK_AWARE_SELECTOR], {
    default: LEADER_SELECTOR,
    doc: `Selects the replica from which consumers with a client.rack read. The values are Kafka's class names. By default they read from the leader; with ${RACK_AWARE_SELECTOR}, from an in-sync replica in their rack. Set it on all nodes, together with broker.rack.`,
  }),
  kafkajsEntryBrokerEnable: bool({
    default: true,
    doc: "Whether kafkajs is told that one broker leads all partitions, and that broker passes its requests on. If false, kafkajs talks to the leaders directly, and can silently drop records when a broker fails or a leader moves, as on Kafka. Give every broker the same value.",
  }),
  maxConnections: int({
    default: 10_000,
    min: 1,
    doc: "The maximum number of client connections at a time, counted separately for Kafka's clients and for gRPC clients. Further connections are refused. The limit is lower if the process may not open enough files, and by default also on a node with little memory.",
  }),
  maxConnectionsPerIp: int({
    default: 2_147_483_647,
    min: 1,
    doc: "The maximum number of connections of Kafka's clients from one address at a time. They count towards max.connections. Further connections are refused.",
  }),
  connectionsMaxIdleMs: long({
    default: 10 * minute,
    min: 1000,
    max: 2_147_483_647,
    doc: "A client connection is closed after this time without traffic, in milliseconds.",
  }),
  grpcMaxMessageBytes: int({
    default: 8 * MiB,
    min: 64 * KiB,
    max: 128 * MiB,
    doc: "The largest gRPC message, in bytes. At least 64 KiB above message.max.bytes.",
  }),
  grpcReflectionEnable: bool({
    default: false,
    doc: "Whether grpc.listeners describe the gRPC contract to tools such as grpcurl, by gRPC's server reflection.",
  }),
  queuedMaxRequests: int({
    default: 500,
    min: 1,
    doc: "The maximum number of client requests that read the disk at a time, such as fetches. Further ones wait, and other requests are not affected. A fetch does not count while it waits for records or for its client.",
  }),
  queuedMaxRequestBytes: long({
    default: 256 * MiB,
    min: MiB,
    doc: "The maximum number of bytes of client requests that the node holds. At the limit, writes and requests above 64 KiB wait. Other requests, such as heartbeats, may use an eighth on top of this, and partly received requests of Kafka's clients another half. At least grpc.max.message.bytes. The default is lower on a node with less than 4 GiB of memory (node.memory.bytes).",
  }),
  fetchMaxBytes: int({
    default: 8 * MiB,
    min: KiB,
    doc: "The maximum size of a fetch response in bytes, even if the client allows more. A first batch that is larger is sent whole. A client on a slow link gets smaller responses, and so do all clients while memory is short. Kafka's default is 55 MiB.",
  }),
  maxIncrementalFetchSessionCacheSlots: int({
    default: 1000,
    min: 0,
    doc: "The maximum number of fetch sessions of Kafka's clients (KIP-227). A client without one names all its partitions in each request.",
  }),
  readySyncTimeoutMs: long({
    default: 60 * minute,
    max: 2_147_483_647,
    doc: "How long a broker waits after startup for its replicas to be in sync before it reports ready, in milliseconds. Meanwhile it serves clients, but /readyz returns 503, so that a rolling restart waits. After this time it reports ready anyway, and says which replicas are behind. 0: ready as soon as it serves clients.",
  }),
  shutdownTimeoutMs: long({
    default: 30_000,
    min: 100,
    max: 2_147_483_647,
    doc: "How long a clean shutdown waits for requests in flight and for other nodes, in milliseconds. Closing the logs can take longer.",
  }),
  logLevel: oneOf(["debug", "info", "warn", "error", "silent"], { default: "info", doc: "The least severe message that is logged." }),
} as const;
