// Ottla ignores many settings of Kafka. If one of them asks for a protection of data or access that the node would lack, it does not start.
import { nearestName } from "@ottla/protocol";
import type { ConfigProblem } from "./config-error.ts";
import { isOnNetwork } from "./derived-security.ts";
import { flushPolicyOfKafka, isStricter } from "./flush-policy.ts";
import { insteadOfJavaPlugin, javaPluginSettings } from "./java-plugins.ts";
import { ignoredKafkaSetting } from "./kafka-names.ts";
import { nodeSettings, type NodeConfig } from "./node-settings.ts";
import { configOfListener, listenerOfVariable, listenerSetting } from "./per-listener.ts";
import { type CollectedSettings, isNearlySetting, settingNames, shownValue } from "./setting-entries.ts";
import { splitList } from "./setting-types.ts";

interface Node {
  readonly config: NodeConfig;
  /** The value that somebody has given to one of Ottla's settings. */
  given(name: string): string | undefined;
}

/** Returns what the node would lack and what to do, as the end of a sentence; null if it does what the value asks for. */
type Rule = (value: string, node: Node) => string | null;

const LISTENER_PREFIX = "listener.name.";

const dataDirectory: Rule = (value, { config, given }) =>
  // The settings files that come with Kafka name a directory in /tmp, which protects nothing.
  given("data.dir") !== undefined || splitList(value).every((path) => path.startsWith("/tmp/"))
    ? null
    : `is not used, so the data would go to ${config.dataDir}; set data.dir to an empty directory on the disk that you mean`;

const betweenNodes: Rule = (value, { config, given }) => {
  const isOpen = isOnNetwork(config.nodeListeners) && given("node.security.protocol") === undefined && !config.inheritsLogin.node;
  const protocols = splitList(value.toUpperCase()).map((name) => config.listenerSecurityProtocolMap.get(name) ?? name);
  return isOpen && protocols.some((protocol) => /^(SSL|SASL_)/.test(protocol))
    ? "secures the traffic between nodes, which uses node.listeners here; create certificates with `ottla cert` and set node.security.protocol=SSL (docs/operations/security.md), or set it to PLAINTEXT if only the nodes can reach that port"
    : null;
};

function flushing(limit: "messages" | "ms"): Rule {
  return (value, { config }) => {
    const wanted = flushPolicyOfKafka({ [limit]: value });
    return isStricter(wanted, config.logFlushPolicy)
      ? `asks for more syncs than log.flush.policy makes; set log.flush.policy=${nodeSettings.logFlushPolicy.format(wanted)}, or remove this setting`
      : null;
  };
}

const rules: ReadonlyMap<string, Rule> = new Map<string, Rule>([
  ...javaPluginSettings.map((name): [string, Rule] => [
    name,
    (value) => {
      const instead = insteadOfJavaPlugin(name, value);
      return instead === null ? null : `needs Java code, which Ottla cannot load; ${instead}, and remove this setting`;
    },
  ]),
  ["log.dir", dataDirectory],
  ["log.dirs", dataDirectory],
  ["metadata.log.dir", dataDirectory],
  ["security.inter.broker.protocol", betweenNodes],
  ["inter.broker.listener.name", betweenNodes],
  ["controller.listener.names", betweenNodes],
  ["log.flush.interval.messages", flushing("messages")],
  ["log.flush.interval.ms", flushing("ms")],
  [
    "log.cleaner.enable",
    (value) =>
      value.toLowerCase() === "false"
        ? "cannot be honored, because Ottla always compacts; give the topics that must keep old values cleanup.policy=delete, and remove this setting"
        : null,
  ],
  [
    "log.message.timestamp.difference.max.ms",
    (value, { config, given }) =>
      (Number(value) < config.logMessageTimestampBeforeMaxMs && given("log.message.timestamp.before.max.ms") === undefined) ||
      (Number(value) < config.logMessageTimestampAfterMaxMs && given("log.message.timestamp.after.max.ms") === undefined)
        ? "is not read; set log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms"
        : null,
  ],
  [
    "max.connections.per.ip.overrides",
    (value, { config }) =>
      splitList(value).some((entry) => Number(entry.slice(entry.lastIndexOf(":") + 1)) < config.maxConnectionsPerIp)
        ? "cannot be honored, because max.connections.per.ip applies to every address; restrict single addresses with a firewall, and remove this setting"
        : null,
  ],
]);

/** Whether an ignored setting of Kafka stops the start for some values. */
export function mayAskForProtection(name: string): boolean {
  return rules.has(name);
}

export function unmetProtections(config: NodeConfig, { entries, ignored }: CollectedSettings): ConfigProblem[] {
  const node: Node = { config, given: (name) => entries.get(name)?.value.trim() };
  return [...ignored.values(), ...entries.values()].flatMap((entry) => {
    const { name } = entry;
    const value = entry.value.trim();
    if (value === "") return [];
    const rule = entries.has(name) ? reauthenticationRule(name) : name.startsWith(LISTENER_PREFIX) ? listenerRule(name) : rules.get(name);
    const text = rule?.(value, node) ?? null;
    return text === null ? [] : [{ name, value: shownValue(entry), source: entry.where, text }];
  });
}

/** The rule for a setting of one listener that Ottla does not have per listener. */
function listenerRule(name: string): Rule | undefined {
  // The name of the listener may contain dots, and a SASL mechanism may follow it.
  const words = name.slice(LISTENER_PREFIX.length).split(".");
  const endings = words.slice(1).map((_, at) => words.slice(at + 1).join("."));
  const general = endings.find((ending) => settingNames.has(ending) || ignoredKafkaSetting(ending) !== null);
  if (general === undefined) {
    const misspelt = endings.find(isNearlySetting);
    return misspelt === undefined ? undefined : () => `is not a setting; did you mean ${nearestName(misspelt, settingNames)} at its end?`;
  }
  if (!settingNames.has(general)) return rules.get(general);
  if (!/^sasl\.oauthbearer\.(expected\..*|jwks\.endpoint\.url|\w+\.claim\.name|clock\.skew\.seconds)$/.test(general)) return undefined;
  return (value, { given }) => (value === given(general) ? null : `cannot be set for one listener; set ${general} to this value, for all`);
}

/** Kafka puts the SASL mechanism into the name of a listener's connections.max.reauth.ms. Here that reads as the name of another listener. */
function reauthenticationRule(name: string): Rule | undefined {
  const found = listenerSetting(name);
  if (found?.key !== "connectionsMaxReauthMs") return undefined;
  return (value, { config }) => {
    const isListener = (listener: string): boolean => config.listeners.some((each) => each.name.toLowerCase() === listener);
    const withoutMechanism = found.listener.replace(/\.(plain|oauthbearer|scram[.-]+sha[.-]+\d+)$/, "");
    const listener = listenerOfVariable(withoutMechanism, config.listeners);
    if (isListener(listenerOfVariable(found.listener, config.listeners)) || !isListener(listener) || Number(value) === 0) return null;
    const limitMs = configOfListener(config, listener).connectionsMaxReauthMs;
    return limitMs > 0 && limitMs <= Number(value)
      ? null
      : `cannot be set for one mechanism; set ${LISTENER_PREFIX}${listener}.connections.max.reauth.ms`;
  };
}
