import { splitList } from "@ottla/settings";
import type { CommandContext } from "../../invocation.ts";

export type Environment = CommandContext["env"];

/**
 * What the Dockerfile sets for every container. These defaults have the lowest priority: `KAFKA_…` variables override them, and `OTTLA_…`
 * variables that the user has set override both.
 */
export const imageDefaults = {
  OTTLA_DATA_DIR: "/data",
  OTTLA_LISTENERS: "0.0.0.0:9092",
  OTTLA_GRPC_LISTENERS: "0.0.0.0:9093",
  OTTLA_HTTP_LISTENERS: "0.0.0.0:9094",
} as const;

/** The port on which a node listens for other nodes, unless the variables name one. */
export const NODE_PORT = 9095;

/**
 * Kubernetes injects variables such as KAFKA_SERVICE_HOST for a service named kafka. They are not settings. Some are recognized only by
 * their value, as in KAFKA_PORT=tcp://10.0.0.1:9092.
 */
export function isFromKubernetes(variable: string, value: string | undefined): boolean {
  return /_(?:SERVICE_(?:HOST|PORT.*)|PORT_\d+_(?:TCP|UDP).*)$/.test(variable) || value?.startsWith("tcp://") === true;
}

/**
 * A copy of a container's environment, in which `KAFKA_…` and `KAFKA_CFG_…` variables are accessed by their dotted setting names. `take`
 * and the `set` methods edit the copy, from which the node finally loads its settings.
 */
export class KafkaVariables {
  readonly #env: Record<string, string | undefined>;
  /** The variable of each setting, by the dotted name of the setting. */
  readonly #variables = new Map<string, string>();

  constructor(env: Environment) {
    this.#env = { ...env };
    for (const prefix of ["KAFKA_", "KAFKA_CFG_"]) {
      for (const [variable, value] of Object.entries(env)) {
        const name = variable.slice(prefix.length);
        if (!variable.startsWith(prefix) || isFromKubernetes(variable, value)) continue;
        if (prefix === "KAFKA_" && name.startsWith("CFG_")) continue;
        this.#variables.set(dotted(name), variable);
      }
    }
    // Kafka allows spaces around the colons, as in "HOST: PLAINTEXT". Remove them.
    const protocols = this.get("listener.security.protocol.map");
    if (protocols !== undefined) this.set("listener.security.protocol.map", protocols.replaceAll(/\s*:\s*/g, ":"));
  }

  /** The environment for the settings of the node. */
  get env(): Environment {
    return this.#env;
  }

  get names(): readonly string[] {
    return [...this.#variables.keys()];
  }

  /** Whether the variables are written for the image of Bitnami. */
  get isForBitnami(): boolean {
    return this.#env.ALLOW_PLAINTEXT_LISTENER !== undefined || Object.keys(this.#env).some((name) => name.startsWith("KAFKA_CFG_"));
  }

  /** The variable that gives a setting, for messages. */
  variableOf(name: string): string {
    return this.#variables.get(name) ?? `KAFKA_${name.toUpperCase().replaceAll(".", "_")}`;
  }

  /**
   * The value of a setting. An empty value counts as unset: compose files produce one when they refer to a host variable that is not set.
   */
  get(name: string): string | undefined {
    // Quotes around the whole value are removed.
    const value = this.#env[this.#variables.get(name) ?? ""]?.trim().replace(/^(["'])(.*)\1$/s, "$2");
    return value === "" ? undefined : value;
  }

  list(name: string): string[] {
    return splitList(this.get(name) ?? "");
  }

  /** Returns the value, and hides the variable from the node. */
  take(name: string): string | undefined {
    const value = this.get(name);
    for (const prefix of ["KAFKA_", "KAFKA_CFG_"])
      for (const variable of Object.keys(this.#env))
        if (variable.startsWith(prefix) && dotted(variable.slice(prefix.length)) === name) delete this.#env[variable];
    this.#variables.delete(name);
    return value;
  }

  /** Sets the `KAFKA_…` variable of a setting. */
  set(name: string, value: string): void {
    const variable = this.variableOf(name);
    this.#env[variable] = value;
    this.#variables.set(name, variable);
    const ottlaVariable = `OTTLA_${name.toUpperCase().replaceAll(".", "_")}`;
    // An `OTTLA_…` variable would take precedence, so remove it if it only holds the image's default.
    if (!this.isSetByUser(ottlaVariable)) delete this.#env[ottlaVariable];
  }

  /** Sets an `OTTLA_…` variable, unless the user has set it. */
  setOttlaIfUnset(variable: `OTTLA_${string}`, value: string): void {
    if (!this.isSetByUser(variable)) this.#env[variable] = value;
  }

  /** Sets an `OTTLA_…` variable, even if the user has set it. */
  overwriteOttlaVariable(variable: `OTTLA_${string}`, value: string): void {
    this.#env[variable] = value;
  }

  /** Whether the variable has a value other than the image's default. */
  isSetByUser(variable: string): boolean {
    const value = this.#env[variable];
    return value !== undefined && value !== (imageDefaults as Readonly<Record<string, string>>)[variable];
  }
}

/** Converts a variable name to a setting name as Kafka's images do: one underscore is a dot, two are an underscore, three are a dash. */
function dotted(name: string): string {
  return name.toLowerCase().replaceAll(/_+/g, ({ length }) => (length === 1 ? "." : length === 2 ? "_" : "-"));
}

/** The names of the listeners that only controllers have, in capitals. */
export function controllerListenerNames(kafka: KafkaVariables): string[] {
  return (kafka.get("controller.listener.names") ?? "CONTROLLER").split(",").map((name) => name.trim().toUpperCase());
}

/**
 * The entries of listener.security.protocol.map in upper case: the security protocol by listener name. Listeners that the setting omits are
 * missing.
 */
export function protocolsOf(kafka: KafkaVariables): ReadonlyMap<string, string> {
  return new Map(
    kafka.list("listener.security.protocol.map").map((entry) => entry.toUpperCase().split(":") as [name: string, protocol: string]),
  );
}
