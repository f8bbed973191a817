import { onlyName } from "@ottla/protocol";
import { ValueNotFound, valueOfFile } from "./external-values.ts";
import { ignoredKafkaSetting } from "./kafka-names.ts";
import {
  addEntry,
  type CollectedSettings,
  describeUnknown,
  type Entry,
  isNearlySetting,
  isSetting,
  trackSecretFiles,
  shownValue,
} from "./setting-entries.ts";
import type { ConfigSources } from "./sources.ts";

/** Adds the settings of the environment variables that begin with a prefix. */
export function addEnvironment(
  prefix: "KAFKA_" | "KAFKA_CFG_" | "OTTLA_",
  { env = {}, readFile }: ConfigSources,
  collected: CollectedSettings,
): void {
  for (const [whole, text] of Object.entries(env)) {
    const variable = onlyName(whole);
    if (text === undefined || !variable.startsWith(prefix)) continue;
    if (prefix === "KAFKA_" && variable.startsWith("KAFKA_CFG_")) continue;
    if (isServiceVariable(variable.slice(prefix.length), text)) continue;
    const written = variable.slice(prefix.length).toLowerCase().replaceAll("_", ".");
    // With the suffix _FILE, the value of an OTTLA_ variable is the path of a file that contains the setting's value.
    const inFile = prefix === "OTTLA_" && written.endsWith(".file") && isSetting(written.slice(0, -".file".length));
    const name = inFile ? written.slice(0, -".file".length) : written;
    const where = `environment variable ${variable}`;
    let value = withoutQuotes(text);
    try {
      if (inFile) value = valueOfFile(value, trackSecretFiles(name, readFile, collected));
    } catch (error) {
      if (!(error instanceof ValueNotFound)) throw error;
      collected.problems.push({ name, value: shownValue({ name, value }), source: where, text: error.message });
      continue;
    }
    const entry: Entry = { name, value, source: "environment", where, variable };
    const previousEntry = collected.entries.get(name);
    if (previousEntry?.variable !== undefined && previousEntry.value !== value) {
      collected.warnings.add(`${name} is set by two environment variables: ${variable} applies, not ${previousEntry.variable}`);
    }
    if (prefix === "OTTLA_" || isSetting(name) || ignoredKafkaSetting(name) !== null) addEntry(entry, collected);
    else warnOfMisspelling(entry, prefix, collected);
  }
}

/**
 * Warns of an environment variable that looks like a misspelt setting. Kafka's images also use KAFKA_ for other things, such as
 * KAFKA_HEAP_OPTS, so only names very similar to a setting are reported.
 */
function warnOfMisspelling({ name, where }: Entry, prefix: "KAFKA_" | "KAFKA_CFG_", { warnings }: CollectedSettings): void {
  if (prefix === "KAFKA_CFG_" || isNearlySetting(name)) warnings.add(`${where} is ignored: ${name} ${describeUnknown(name)}`);
}

const serviceHostOrPort = /^(?:.+_)?SERVICE_(?:HOST|PORT(?:_.+)?)$/;
const dockerPort = /^(?:.+_)?PORT(?:_\d+_(?:TCP|UDP|SCTP)(?:_(?:PROTO|PORT|ADDR))?)?$/;
const portAddress = /^(?:tcp|udp|sctp):\/\//;

/**
 * Whether Kubernetes set this environment variable to announce a service, such as `OTTLA_SERVICE_HOST`, `OTTLA_PORT=tcp://10.96.0.7:9092`
 * or `OTTLA_1_PORT_9092_TCP_ADDR`. Every pod gets them, and for a service named "ottla" they look like settings.
 * @param name the name without the prefix of settings: `SERVICE_HOST`
 * @see https://kubernetes.io/docs/concepts/services-networking/service/#environment-variables
 */
function isServiceVariable(name: string, value: string): boolean {
  // OTTLA_PORT=9092 without a protocol was written by a person and is reported as an unknown setting.
  return serviceHostOrPort.test(name) || (dockerPort.test(name) && (/\d_(?:TCP|UDP|SCTP)/.test(name) || portAddress.test(value)));
}

/** Removes quotes around the value of an environment variable: Docker's --env-file keeps them. */
function withoutQuotes(value: string): string {
  return /^(["'])((?:(?!\1).)*)\1$/s.exec(value.trim())?.[2] ?? value;
}
