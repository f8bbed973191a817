import { ignoredKafkaSetting, mayAskForProtection, nodeSettingRows } from "@ottla/settings";
import { isFromKubernetes, type KafkaVariables } from "./kafka-variables.ts";

const NO_FORMAT_STEP = "a cluster generates its id itself, and needs no format step";

/**
 * Variables of Kafka's container images that no node of Ottla needs, and why. The patterns match dotted names: `heap.opts` for
 * KAFKA_HEAP_OPTS.
 */
const reasons: readonly (readonly [names: RegExp, why: string])[] = [
  [
    /^(offsets|transaction\.state|share\.coordinator|transaction\.partition)\./,
    "offsets and transactions are stored by the controllers, not in topics",
  ],
  [/^(heap|jmx|gc|log4j|tools\.log4j|jvm|java|opts$|tools|version$|scala|home$|debug)/, "there is no JVM"],
  [/^zookeeper\./, "a single broker needs no ZooKeeper"],
  [/^(kraft\.|enable\.kraft$|cluster\.id$|initial\.controllers$|skip\.kraft)/, NO_FORMAT_STEP],
  [
    /^(controller\.listener\.names|inter\.broker\.listener\.name|security\.inter\.broker\.protocol|inter\.broker\.(user|password)|controller\.(user|password)|sasl\.mechanism\.(inter\.broker|controller)\.protocol|client\.listener(\.name)?)$/,
    "nodes use a dedicated listener to talk to each other",
  ],
  [/^confluent\./, "they are for Confluent's additions to Kafka"],
  [/^metric\.reporters$/, "metrics are at /metrics"],
];

/** The same for variables whose names do not begin with `KAFKA_`. */
const unprefixedReasons: readonly (readonly [variables: RegExp, why: string])[] = [
  [/^CLUSTER_ID$/, NO_FORMAT_STEP],
  [/^(REDPANDA|RPK|RP)_/, "of Redpanda's settings, only the flags of redpanda start are read"],
];

const ownSettings: ReadonlySet<string> = new Set(nodeSettingRows().map(({ name }) => name));

/** Removes the `KAFKA_…` variables that have no effect in Ottla.
 * @returns one sentence that lists them with the reasons; null if there are none */
export function removeIneffectiveVariables(kafka: KafkaVariables): string | null {
  const groups = new Map<string, string[]>();
  for (const name of kafka.names) {
    if (ownSettings.has(name)) continue;
    const why = reasons.find(([names]) => names.test(name))?.[1] ?? whyIgnored(name);
    if (why === null) continue;
    groups.set(why, [...(groups.get(why) ?? []), kafka.variableOf(name)]);
    kafka.take(name); // removes the variable
  }
  for (const [variable, value] of Object.entries(kafka.env)) {
    const why = unprefixedReasons.find(([variables]) => variables.test(variable))?.[1];
    if (why !== undefined && !isFromKubernetes(variable, value)) groups.set(why, [...(groups.get(why) ?? []), variable]);
  }
  if (groups.size === 0) return null;
  return `These variables of Kafka have no effect here: ${[...groups].map(([why, variables]) => `${variables.join(", ")} (${why})`).join("; ")}`;
}

/** @returns why a setting has no effect; null for one that has, or whose value the node must check */
function whyIgnored(name: string): string | null {
  const warning = name.startsWith("listener.name.") || mayAskForProtection(name) ? null : ignoredKafkaSetting(name);
  if (warning === null) return null;
  // The text is "is a setting of Kafka that has no effect here", followed by a colon and advice if there is any.
  const colon = warning.indexOf(": ");
  return colon < 0 ? "Ottla has no such settings" : warning.slice(colon + 2);
}
