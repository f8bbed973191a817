import { UsageError } from "../../exit-codes.ts";
import type { Environment } from "../environment/kafka-variables.ts";

/** Ottla can replace Redpanda in a compose file. This type says how a flag of `redpanda start` is translated.
 * "see below" marks those that `clusterOf` and `settingsOf` handle; `refused` holds the reason. */
type Meaning = { readonly variable: string } | "see below" | "no effect" | { readonly refused: string };

const flags: Readonly<Record<string, Meaning>> = {
  "kafka-addr": { variable: "KAFKA_LISTENERS" },
  "advertise-kafka-addr": { variable: "KAFKA_ADVERTISED_LISTENERS" },
  "node-id": { variable: "KAFKA_NODE_ID" },
  rack: { variable: "KAFKA_BROKER_RACK" },
  seeds: "see below",
  "rpc-addr": "see below",
  "advertise-rpc-addr": "see below",
  set: "see below",
  mode: "no effect",
  smp: "no effect",
  memory: "no effect",
  "reserve-memory": "no effect",
  overprovisioned: "no effect",
  check: "no effect",
  "unsafe-bypass-fsync": "no effect",
  "default-log-level": "no effect",
  "logger-log-level": "no effect",
  "lock-memory": "no effect",
  "pandaproxy-addr": "no effect",
  "advertise-pandaproxy-addr": "no effect",
  "schema-registry-addr": "no effect",
  "install-dir": "no effect",
  "node-id-assignment": "no effect",
  config: { refused: "Ottla does not read Redpanda's configuration file; docs/reference/settings.md lists Ottla's settings" },
};

/** Flags that take no value. */
const withoutValue = new Set(["overprovisioned", "lock-memory"]);
const RPC_PORT = 33_145;

/** Translates the flags of `redpanda start` into KAFKA_… and OTTLA_… environment variables.
 * @returns the environment of the node, and a note that lists the flags without effect (null if there are none)
 * @throws UsageError for a flag that is unknown, or that Ottla cannot honour */
export function redpandaEnvironment(
  args: readonly string[],
  env: Environment,
): { readonly env: Environment; readonly note: string | null } {
  const given = new Map<string, string[]>();
  // Compose files may put a flag and its value into one argument, such as "--smp 1". Redpanda's image splits those, and so does this.
  const words = args.flatMap((word) => word.split(/\s+/)).filter((word) => word !== "");
  for (let at = 0; at < words.length; at += 1) {
    const [, name = "", , attached] = /^--?([\w-]+)(=(.*))?$/.exec(words[at] ?? "") ?? [];
    const meaning = flags[name];
    if (meaning === undefined)
      throw new UsageError(`"${words[at]?.replace(/=.*/s, "")}" is not a flag of redpanda start that Ottla supports`);
    if (typeof meaning === "object" && "refused" in meaning) throw new UsageError(`--${name} is refused: ${meaning.refused}`);
    const next = words[at + 1];
    const nextIsValue = attached === undefined && !withoutValue.has(name) && next !== undefined && !next.startsWith("--");
    given.set(name, [...(given.get(name) ?? []), attached ?? (nextIsValue ? next : "true")]);
    if (nextIsValue) at += 1;
  }
  const variables = Object.fromEntries(
    [...given].flatMap(([name, values]) => {
      const meaning = flags[name];
      return typeof meaning === "object" && "variable" in meaning ? [[meaning.variable, values.join(",")]] : [];
    }),
  );
  const ignored = [...given.keys()].filter((name) => flags[name] === "no effect").map((name) => `--${name}`);
  // The flag itself opens no port: files that have it would otherwise begin to serve a registry when their image is upgraded.
  const registry = given
    .get("schema-registry-addr")
    ?.join(",")
    .replaceAll(/[\w.-]+:\/\//g, "");
  const advice =
    registry === undefined || env.OTTLA_SCHEMA_REGISTRY_LISTENERS !== undefined
      ? ""
      : `; for a schema registry, set OTTLA_SCHEMA_REGISTRY_LISTENERS=${registry}`;
  return {
    env: {
      ...protocolsOf(variables),
      KAFKA_NODE_ID: "0",
      ...clusterOf(given),
      ...variables,
      ...settingsOf(given.get("set") ?? []),
      ...env,
    },
    note: ignored.length === 0 ? null : `These flags of Redpanda have no effect here: ${ignored.join(", ")}${advice}`,
  };
}

/**
 * Maps every listener to PLAINTEXT: in Redpanda, listeners have arbitrary names and are unencrypted unless its configuration file says
 * otherwise.
 */
function protocolsOf(variables: Readonly<Record<string, string>>): Record<string, string> {
  const names = (variables.KAFKA_LISTENERS ?? "")
    .split(",")
    .flatMap((entry) => /^([\w.-]+):\/\//.exec(entry.trim())?.[1]?.toUpperCase() ?? []);
  return { KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: [...new Set([...names, "PLAINTEXT"])].map((name) => `${name}:PLAINTEXT`).join(",") };
}

/** The variables for traffic between nodes. The first node in --seeds bootstraps the cluster, and the others join it. */
function clusterOf(given: ReadonlyMap<string, readonly string[]>): Record<string, string> {
  const withPort = (address: string): string => (/:\d+$/.test(address) ? address : `${address}:${RPC_PORT}`);
  const addressesOf = (name: string): string[] => (given.get(name) ?? []).flatMap((text) => text.split(",")).map(withPort);
  const [ownAddress] = [...addressesOf("advertise-rpc-addr"), ...addressesOf("rpc-addr")];
  const [firstSeed] = addressesOf("seeds");
  const port = /\d+$/.exec(ownAddress ?? "")?.[0] ?? String(RPC_PORT);
  if (firstSeed === undefined)
    return ownAddress === undefined ? {} : { OTTLA_NODE_LISTENERS: `0.0.0.0:${port}`, OTTLA_NODE_ADVERTISED_LISTENERS: ownAddress };
  if (ownAddress === undefined)
    throw new UsageError("--seeds requires --advertise-rpc-addr, the address at which other nodes reach this one");
  const isFirstSeed = firstSeed === ownAddress;
  return {
    KAFKA_NODE_ID: given.get("node-id")?.[0] ?? idIn(ownAddress, isFirstSeed),
    OTTLA_NODE_LISTENERS: `0.0.0.0:${port}`,
    OTTLA_NODE_ADVERTISED_LISTENERS: ownAddress,
    ...(isFirstSeed ? {} : { KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: firstSeed }),
  };
}

/** Redpanda assigns node ids automatically. Here the id is the number in the name of the host, or comes from its IP address. */
function idIn(address: string, isFirstSeed: boolean): string {
  const octets = /^\d+\.(\d+)\.(\d+)\.(\d+):\d+$/.exec(address)?.slice(1);
  // The nodes of a network share the first octet. The first seed takes that one, which existing data directories hold; the others get ids
  // above 255.
  if (octets !== undefined && !isFirstSeed) return String(octets.reduce((id, octet) => id * 256 + Number(octet), 1));
  // Matches the first number that is followed by a dot or the port, such as the 1 in redpanda-1:33145 or redpanda-1.example:33145.
  const id = /(\d+)(?:\.[^:]*)?:\d+$/.exec(address)?.[1] ?? (isFirstSeed ? "0" : undefined);
  if (id === undefined)
    throw new UsageError(`Give each node a unique id with --node-id: the host name in ${address} contains no number to use as the id`);
  return id;
}

/** Settings of Redpanda, and the variables of Kafka that do the same. */
const settings: Readonly<Record<string, string>> = {
  auto_create_topics_enabled: "KAFKA_AUTO_CREATE_TOPICS_ENABLE",
  default_topic_partitions: "KAFKA_NUM_PARTITIONS",
  default_topic_replications: "KAFKA_DEFAULT_REPLICATION_FACTOR",
  log_retention_ms: "KAFKA_LOG_RETENTION_MS",
  delete_retention_ms: "KAFKA_LOG_RETENTION_MS",
  kafka_batch_max_bytes: "KAFKA_MESSAGE_MAX_BYTES",
};
/** Settings of Redpanda that are ignored, because clients of Ottla notice no difference. */
const harmless =
  /^(enable_transactions|enable_idempotence|group_initial_rebalance_delay|developer_mode|empty_seed_starts_cluster|cluster_id|disable_metrics|transaction_coordinator_.*|group_topic_partitions|storage_min_free_bytes|enable_metrics_reporter)$/;

/** Translates the values of --set, such as `redpanda.auto_create_topics_enabled=false`, into environment variables. */
function settingsOf(given: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    given.flatMap((text) => {
      const [, name = "", value = ""] = /^(?:redpanda\.)?([\w.]+)=(.*)$/.exec(text) ?? [];
      const variable = settings[name];
      if (variable !== undefined) return [[variable, value]];
      if (harmless.test(name) || (name === "enable_sasl" && value === "false")) return [];
      throw new UsageError(
        `--set ${text.replace(/=.*/s, "")} is refused: Ottla has no such setting, and ignoring it may not be safe; docs/reference/settings.md lists Ottla's settings`,
      );
    }),
  );
}
