import { UsageError } from "../../exit-codes.ts";
import type { KafkaVariables } from "./kafka-variables.ts";
import type { ContainerHost } from "./surroundings.ts";

/** The paths at which Bitnami's image looks for a JAAS file. */
const jaasFiles = ["/opt/bitnami/kafka/config/kafka_jaas.conf", "/bitnami/kafka/config/kafka_jaas.conf"];

/**
 * Sets the initial SASL users of the cluster from the variables of Bitnami's image and from JAAS settings and files.
 * @param kafka the container's environment, with the `KAFKA_…` variables under dotted names (`KAFKA_OPTS` is "opts"); `take` reads and
 *   removes one
 * @returns a note for the user, or null
 * @throws UsageError if a user has no password, or a password contains a comma or a line break
 */
export function addUsers(kafka: KafkaVariables, { readFile, exists }: Pick<ContainerHost, "readFile" | "exists">): string | null {
  const names = words(valueOrFile(kafka, "client.users", readFile));
  const passwords = words(valueOrFile(kafka, "client.passwords", readFile));
  if (names.length !== passwords.length)
    throw new UsageError(
      `KAFKA_CLIENT_USERS has ${names.length} names and KAFKA_CLIENT_PASSWORDS ${passwords.length} passwords; give each user one`,
    );
  const users = new Map(names.map((name, at) => [name, passwords[at] ?? ""]));
  const file = /-Djava\.security\.auth\.login\.config=(\S+)/.exec(kafka.get("opts") ?? "")?.[1] ?? jaasFiles.find(exists);
  // JAAS defines each user as user_NAME="password", with backslash escapes in the password.
  for (const text of [...jaasSettings(kafka), ...(file === undefined ? [] : serverSections(readFile(file, kafka.variableOf("opts"))))])
    for (const [, name = "", password = ""] of text.matchAll(/\buser_([^\s=]+)\s*=\s*"((?:[^"\\]|\\.)*)"/g))
      users.set(name, password.replaceAll(/\\(.)/g, "$1"));
  const unusable = [...users].find(([, password]) => /[,\n]/.test(password));
  if (unusable !== undefined)
    throw new UsageError(
      `The password of user ${unusable[0]} has a comma or a line break, which is not allowed for the initial users of a cluster; choose another one`,
    );
  if (users.size > 0) {
    // `setOttlaIfUnset` sets one of Ottla's variables, unless the user has set it.
    kafka.setOttlaIfUnset("OTTLA_SASL_INITIAL_USERS", [...users].map(([name, password]) => `${name}=${password}`).join("\n"));
    return null;
  }
  const listenerEntries = [
    ...kafka.list("listener.security.protocol.map"),
    ...kafka.list("listeners"),
    ...kafka.list("advertised.listeners"),
  ];
  if (kafka.isSetByUser("OTTLA_SASL_INITIAL_USERS") || !listenerEntries.some((entry) => /(^|:)SASL_/.test(entry))) return null;
  return "Clients need a password, but no variable defines a user with one: set KAFKA_CLIENT_USERS and KAFKA_CLIENT_PASSWORDS, unless the cluster has users already";
}

/** The content of the file that the setting `NAME.file` names, or else the value of the setting `NAME`. */
function valueOrFile(kafka: KafkaVariables, name: string, readFile: ContainerHost["readFile"]): string | undefined {
  const value = kafka.take(name);
  const file = kafka.take(`${name}.file`);
  return file === undefined ? value : readFile(file, kafka.variableOf(`${name}.file`));
}

function words(text: string | undefined): string[] {
  return (text ?? "").split(/[\s,;]+/).filter((word) => word !== "");
}

/** Returns the values of all `sasl.jaas.config` settings, and removes their variables. */
function jaasSettings(kafka: KafkaVariables): string[] {
  return kafka.names.filter((name) => name.endsWith("sasl.jaas.config")).flatMap((name) => kafka.take(name) ?? []);
}

/** The parts of a JAAS file that are for Kafka's clients, and not for ZooKeeper. */
function serverSections(text: string): string[] {
  return [...text.matchAll(/\bKafkaServer\s*\{([^}]*)\}/g)].flatMap(([, section]) => section ?? []);
}
