import { isLoopback } from "@ottla/protocol";
import { UsageError } from "../../exit-codes.ts";
import { controllerListenerNames, type KafkaVariables, protocolsOf } from "./kafka-variables.ts";
import { securedInternalListener } from "./node-security.ts";

interface Listener {
  readonly name: string;
  /** Empty for every interface. */
  readonly host: string;
  readonly port: string;
}

/** Kafka's security protocols. By default a listener with one of these names uses the protocol of that name. */
const standardNames = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"];
/** Added to Ottla's gRPC or HTTP port if a Kafka listener uses that port. */
const PORT_SHIFT = 100;

/**
 * Configures the listeners for Kafka's clients as Kafka's images would, and moves Ottla's gRPC and HTTP ports if they collide.
 * @param kafka the container's `KAFKA_…` variables by setting name. `set` edits one; `take` returns one and removes it, so that the node
 *   does not see it
 * @param nodePort the port for the other nodes, if the variables name it
 * @returns a note for the user, or null
 */
export function configureListeners(kafka: KafkaVariables, nodePort: number | null): string | null {
  const controllers = controllerListenerNames(kafka);
  const clientListeners = (name: string): Listener[] =>
    kafka.list(name).flatMap((entry) => {
      const listener = parse(kafka, name, entry);
      return controllers.includes(listener.name) ? [] : listener;
    });
  const advertised = [...clientListeners("advertised.listeners"), ...legacyAdvertised(kafka)];
  const given = clientListeners("listeners");
  const listeners = given.length > 0 ? given : defaultListeners(kafka, advertised);
  // An advertised listener without a host, such as "INSIDE://:9092", is dropped: clients are then told the address that they connected to.
  const withHost = advertised.filter(({ host }) => host !== "");
  if (listeners.length > 0) kafka.set("listeners", listeners.map(format).join(","));
  else kafka.take("listeners");
  if (withHost.length > 0) kafka.set("advertised.listeners", withHost.map(format).join(","));
  else kafka.take("advertised.listeners");
  if (kafka.get("listener.security.protocol.map") === undefined && listeners.length > 0)
    // Kafka's default map, plus PLAINTEXT_HOST, which the image of Apache Kafka also accepts without an entry in the map.
    kafka.set("listener.security.protocol.map", [...standardNames.map((name) => `${name}:${name}`), "PLAINTEXT_HOST:PLAINTEXT"].join(","));
  keepInternalNetworkOpen(kafka, listeners);
  return moveCollidingPorts(kafka, [...listeners.map(({ port }) => Number(port)), ...(nodePort === null ? [] : [nodePort])]);
}

function parse(kafka: KafkaVariables, setting: string, entry: string): Listener {
  // Matches NAME://host:port, in which every part is optional.
  const match = /^(?:([\w.-]+):\/\/)?(.*?)(?::(\d+))?$/.exec(entry);
  const variable = kafka.variableOf(setting);
  // wurstmeister's image replaces placeholders such as _{HOSTNAME_COMMAND} with the output of a shell command.
  if (entry.includes("COMMAND}"))
    throw new UsageError(
      `${variable} has "${entry}", a placeholder that the Kafka image filled in by running a command; write the host instead`,
    );
  return { name: (match?.[1] ?? "PLAINTEXT").toUpperCase(), host: match?.[2] ?? "", port: match?.[3] ?? "9092" };
}

/** The listener from the legacy settings advertised.host.name and advertised.port. */
function legacyAdvertised(kafka: KafkaVariables): Listener[] {
  const host = kafka.take("advertised.host.name");
  const port = kafka.take("advertised.port");
  return host === undefined && port === undefined
    ? []
    : [{ name: "PLAINTEXT", host: host ?? "", port: port ?? kafka.get("port") ?? "9092" }];
}

/**
 * The listeners to open if `listeners` is not set. As in the images of Apache Kafka and Confluent, these are the advertised ports on every
 * interface.
 */
function defaultListeners(kafka: KafkaVariables, advertised: readonly Listener[]): Listener[] {
  const port = kafka.take("port");
  const [first, ...others] = advertised;
  if (first === undefined) return port === undefined ? [] : [{ name: "PLAINTEXT", host: "0.0.0.0", port }];
  // The exception: a single listener opens `port` or 9092, whatever port it advertises. That applies to Bitnami's image, and to a listener
  // from the legacy settings (advertised.listeners is then not set).
  const ignoresAdvertisedPort = others.length === 0 && (kafka.isForBitnami || kafka.get("advertised.listeners") === undefined);
  return ignoresAdvertisedPort
    ? [{ ...first, host: "0.0.0.0", port: port ?? "9092" }]
    : advertised.map((each) => ({ ...each, host: "0.0.0.0" }));
}

function format({ name, host, port }: Listener): string {
  return `${name}://${host}:${port}`;
}

/**
 * A Compose file with a PLAINTEXT listener beside a secured one trusts the network of its containers. On Kafka, the tools and the other
 * brokers use that PLAINTEXT listener. On Ottla they use gRPC and node.listeners, so those two stay PLAINTEXT as well.
 */
function keepInternalNetworkOpen(kafka: KafkaVariables, listeners: readonly Listener[]): void {
  const protocols = protocolsOf(kafka);
  const isPlaintext = ({ name }: Listener): boolean => protocols.get(name) === "PLAINTEXT";
  const isOpen = (each: Listener): boolean => isPlaintext(each) && !isLoopback(each.host.replace(/^\[|\]$/g, ""));
  if (!listeners.some(isOpen) || listeners.every(isPlaintext)) return;
  kafka.setOttlaIfUnset("OTTLA_GRPC_SECURITY_PROTOCOL", "PLAINTEXT");
  if (securedInternalListener(kafka) === null) kafka.setOttlaIfUnset("OTTLA_NODE_SECURITY_PROTOCOL", "PLAINTEXT");
}

/** Moves the gRPC and HTTP listeners off ports that are taken.
 * @param taken the ports of Kafka's listeners and of the listener for other nodes
 * @returns a note for the user, or null */
function moveCollidingPorts(kafka: KafkaVariables, taken: readonly number[]): string | null {
  const ottlaListeners = [
    ["OTTLA_GRPC_LISTENERS", "Ottla's own clients"],
    ["OTTLA_HTTP_LISTENERS", "health and metrics"],
  ] as const;
  const moved = ottlaListeners.flatMap(([variable, what]) => {
    const [, host, port] = /^(.*):(\d+)$/.exec(kafka.env[variable] ?? "") ?? [];
    if (host === undefined || !taken.includes(Number(port))) return [];
    const free = Number(port) + PORT_SHIFT;
    kafka.overwriteOttlaVariable(variable, `${host}:${free}`);
    return `${what} at ${free}`;
  });
  // A controller-only node needs no note: it serves no clients, and nothing scrapes its metrics yet.
  return moved.length === 0 || kafka.get("process.roles") === "controller"
    ? null
    : `Kafka's variables use ports that Ottla needs, so these listeners move: ${moved.join(", ")}`;
}
