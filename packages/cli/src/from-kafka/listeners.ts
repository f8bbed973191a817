import { UsageError } from "../exit-codes.ts";
import { controllerListenerNames, type KafkaVariables, protocolsOf } from "./kafka-variables.ts";

interface Listener {
  readonly name: string;
  /** Empty for every interface. */
  readonly host: string;
  readonly port: string;
}

const standardNames = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"];
/** Added to Ottla's gRPC or HTTP port if a Kafka listener uses that port. */
const PORT_SHIFT = 100;

/** Configures the listeners for Kafka's clients as Kafka's images would, and moves Ottla's gRPC and HTTP ports if they collide.
 * @param kafka the container's `KAFKA_…` variables by setting name. `set` edits one; `take` returns one and removes it, so that the node does not see it
 * @param nodePort the port for the other nodes, if the variables name it
 * @returns a note for the user, or null */
export function configureListeners(kafka: KafkaVariables, nodePort: number | null): string | null {
  const controllers = controllerListenerNames(kafka);
  const clientListeners = (name: string): Listener[] =>
    kafka.list(name).flatMap((entry) => {
      const listener = parse(kafka, name, entry);
      return controllers.includes(listener.name) ? [] : listener;
    });
  const advertised = [...clientListeners("advertised.listeners"), ...legacyAdvertised(kafka)];
  const given = clientListeners("listeners");
  const listeners = given.length > 0 ? given : listenersFor(kafka, advertised);
  // An advertised listener without a host, such as "INSIDE://:9092", is dropped: clients are then told the address that they connected to.
  const named = advertised.filter(({ host }) => host !== "");
  if (listeners.length > 0) kafka.set("listeners", listeners.map(format).join(","));
  else kafka.take("listeners");
  if (named.length > 0) kafka.set("advertised.listeners", named.map(format).join(","));
  else kafka.take("advertised.listeners");
  if (kafka.get("listener.security.protocol.map") === undefined && listeners.length > 0)
    // The image of Apache Kafka also knows PLAINTEXT_HOST without an entry in the map.
    kafka.set("listener.security.protocol.map", [...standardNames.map((name) => `${name}:${name}`), "PLAINTEXT_HOST:PLAINTEXT"].join(","));
  secureGrpc(kafka, listeners);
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

/** The default if `listeners` is not set: the images of Apache Kafka and Confluent open the advertised ports on every interface, others 9092. */
function listenersFor(kafka: KafkaVariables, advertised: readonly Listener[]): Listener[] {
  const port = kafka.take("port");
  const [first, ...others] = advertised;
  if (first === undefined) return port === undefined ? [] : [{ name: "PLAINTEXT", host: "0.0.0.0", port }];
  // A single advertised listener is opened on `port` or 9092 if the variables are for Bitnami's image, or if it comes from the legacy settings.
  const opensOne = others.length === 0 && (kafka.isForBitnami || kafka.get("advertised.listeners") === undefined);
  return opensOne ? [{ ...first, host: "0.0.0.0", port: port ?? "9092" }] : advertised.map((each) => ({ ...each, host: "0.0.0.0" }));
}

function format({ name, host, port }: Listener): string {
  return `${name}://${host}:${port}`;
}

/** Secures the gRPC listener like the least strict of Kafka's listeners, so that gRPC is no way around their authentication. */
function secureGrpc(kafka: KafkaVariables, listeners: readonly Listener[]): void {
  const protocols = protocolsOf(kafka);
  const reachable = listeners.filter(({ host }) => !/^(localhost|127\..*|\[?::1\]?)$/.test(host));
  const names = (reachable.length > 0 ? reachable : listeners).map(({ name }) => name);
  const usedProtocols = names.map((name) => protocols.get(name) ?? "PLAINTEXT");
  if (usedProtocols.length === 0 || usedProtocols.includes("PLAINTEXT")) return;
  // TLS is left out only if every listener requires SASL and one of them is unencrypted. SSL beside SASL_PLAINTEXT therefore gives SASL_SSL.
  const encrypts =
    usedProtocols.every((protocol) => protocol.endsWith("SSL")) || !usedProtocols.every((protocol) => protocol.startsWith("SASL"));
  const requiresSasl = usedProtocols.some((protocol) => protocol.startsWith("SASL"));
  kafka.setOttlaIfUnset(
    "OTTLA_GRPC_SECURITY_PROTOCOL",
    `${requiresSasl ? "SASL_" : ""}${encrypts ? "SSL" : requiresSasl ? "PLAINTEXT" : ""}`,
  );
  if (!encrypts) return;
  const encrypted = names.filter((name) => protocols.get(name)?.endsWith("SSL")).map((name) => tlsSettingsOf(kafka, name));
  // gRPC copies the TLS settings of a listener that does not require client certificates, or else those of the first encrypted one.
  const leastStrict = encrypted.find((tls) => (tls.get("client.auth") ?? kafka.get("ssl.client.auth")) !== "required") ?? encrypted[0];
  for (const [name, value] of leastStrict ?? [])
    kafka.setOttlaIfUnset(`OTTLA_LISTENER_NAME_GRPC_SSL_${name.toUpperCase().replaceAll(".", "_")}`, value);
}

/** The TLS settings that one listener overrides, keyed by what follows `listener.name.NAME.ssl.` in their names. */
function tlsSettingsOf(kafka: KafkaVariables, listener: string): ReadonlyMap<string, string> {
  const plain = (name: string): string => name.toLowerCase().replaceAll(/[._-]+/g, ".");
  return new Map(
    kafka.names.flatMap((name) => {
      const [, owner, setting] = /^listener\.name\.(.+)\.ssl\.(client\.auth|(?:key|keystore|truststore)\..+)$/.exec(plain(name)) ?? [];
      const value = kafka.get(name);
      return owner === plain(listener) && setting !== undefined && value !== undefined ? [[setting, value] as const] : [];
    }),
  );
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
    kafka.overwriteOttla(variable, `${host}:${free}`);
    return `${what} at ${free}`;
  });
  // A controller-only node needs no note: it serves no clients, and nothing scrapes its metrics yet.
  return moved.length === 0 || kafka.get("process.roles") === "controller"
    ? null
    : `Kafka's variables use ports that Ottla needs, so these listeners move: ${moved.join(", ")}`;
}
