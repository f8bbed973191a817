import { existsSync } from "node:fs";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { downloads, KAFKA_VERSION, kafkaJars } from "../../rigs/kafka/jars.ts";

export const versions = {
  confluentKafka: "2.16.2",
  kafkaPython: "3.0.13",
  aiokafka: "0.15.0",
  platformaticKafka: "2.20.0",
} as const;
const grpcurlVersion = "1.9.4";

/** A change of version gets another directory. */
const cache = join(downloads, Object.values(versions).join("-"));
export const python = { directory: join(cache, "python"), program: join(cache, "python", "bin", "python") };
export const platformatic = { directory: join(cache, "platformatic"), complete: join(cache, "platformatic", "complete") };

/** What a pom.xml names, with all that it needs. */
export interface Jars<Name extends string = string> {
  /** The POM's properties. */
  readonly versions: Readonly<Record<Name, string>>;
  readonly directory: string;
  readonly complete: string;
}

function jars<Name extends string>(name: string, pinned: Readonly<Record<Name, string>>): Jars<Name> {
  const directory = join(downloads, [name, ...Object.values(pinned)].join("-"));
  return { versions: pinned, directory, complete: join(directory, "complete") };
}

/** Kafka Streams and Connect. */
export const javaLibraries = jars("frameworks", { kafka: KAFKA_VERSION });
/** Kafka's share consumer and its tools. */
export const shareLibraries = jars("share-groups", { kafka: KAFKA_VERSION });
/** The newest connector is built for Flink 2.2. */
export const flinkLibraries = jars("flink", { flink: "2.2.1", connector: "5.0.0-2.2" });
export const debeziumLibraries = jars("debezium", { debezium: "3.8.0.Final", connect: KAFKA_VERSION });

const goShareDirectory = join(downloads, "franz-go-1.22.6-share");
export const goShareWorker = { directory: goShareDirectory, program: join(goShareDirectory, "worker") };

const goDirectory = join(downloads, "franz-go-1.22.6");
export const goClient = { directory: goDirectory, program: join(goDirectory, "copy") };

const goStepsDirectory = join(downloads, "franz-go-1.22.6-steps");
export const goSteps = { directory: goStepsDirectory, program: join(goStepsDirectory, "steps") };

const goGuessDirectory = join(downloads, "franz-go-1.22.6-guess");
export const goVersionGuess = { directory: goGuessDirectory, program: join(goGuessDirectory, "guess") };

export const LAST_KAFKA_WITH_TRANSACTIONS_V1 = "3.9.1";

export const registryClientVersions = { kafkajs: "4.1.0", confluent: "1.10.1" } as const;
const registryDirectory = join(downloads, `registry-clients-${Object.values(registryClientVersions).join("-")}`);
/** The two clients of schema registries on npm. */
export const npmRegistryClients = { directory: registryDirectory, complete: join(registryDirectory, "complete") };

const serializersDirectory = join(downloads, `python-serializers-${versions.confluentKafka}`);
/** confluent-kafka with what its serializers need, and a compiler for Protobuf. */
export const pythonSerializers = { directory: serializersDirectory, program: join(serializersDirectory, "bin", "python") };

const goRegistryDirectory = join(downloads, "franz-go-sr-1.9.0");
export const goRegistryClient = { directory: goRegistryDirectory, program: join(goRegistryDirectory, "client") };

const grpcurlDirectory = join(downloads, `grpcurl-${grpcurlVersion}`);
export const grpcurl = {
  version: grpcurlVersion,
  directory: grpcurlDirectory,
  program: join(grpcurlDirectory, "grpcurl"),
};

/** A JVM that lives for seconds gains nothing from the optimizing compiler or a concurrent collector. */
export const shortLivedJava: readonly string[] = ["java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"];

/** The command that runs a class of Kafka's jars. The class and its arguments follow it. */
export const kafkaTool: readonly string[] = [...shortLivedJava, "-cp", join(kafkaJars(KAFKA_VERSION), "*")];

/** The command that runs a class of these jars, or a source file. It logs only errors. Further options of the JVM may follow it. */
export function javaWith({ directory }: Jars, ...classes: string[]): string[] {
  return [...shortLivedJava, "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", [`${directory}/libs/*`, ...classes].join(":")];
}

export function isOnPath(program: string): boolean {
  return spawnSync("which", [program], { stdio: "ignore" }).status === 0;
}

export const whyNot = {
  kcat: (): string | null => (isOnPath("kcat") ? null : "kcat is not installed"),
  python: (): string | null =>
    existsSync(python.program) ? null : "clients for Python could not be installed (python3 with venv is needed)",
  platformatic: (): string | null => (existsSync(platformatic.complete) ? null : "@platformatic/kafka could not be installed"),
  go: (): string | null => (existsSync(goClient.program) ? null : "franz-go's client could not be built (Go is needed)"),
  goSteps: (): string | null => (existsSync(goSteps.program) ? null : "franz-go's producer could not be built (Go is needed)"),
  goVersionGuess: (): string | null =>
    existsSync(goVersionGuess.program) ? null : "franz-go's version guess could not be built (Go is needed)",
  shareLibraries: (): string | null =>
    existsSync(shareLibraries.complete) && isOnPath("javac")
      ? null
      : "Kafka's share consumer could not be installed (a JDK and Maven are needed)",
  flink: (): string | null =>
    existsSync(flinkLibraries.complete) && isOnPath("javac") ? null : "Flink could not be installed (a JDK and Maven are needed)",
  debezium: (): string | null =>
    existsSync(debeziumLibraries.complete) && isOnPath("pg_ctlcluster")
      ? null
      : "Debezium could not be installed (a JDK, Maven and Debian's Postgres are needed)",
  goShareWorker: (): string | null =>
    existsSync(goShareWorker.program) ? null : "franz-go's share consumer could not be built (Go is needed)",
  npmRegistryClients: (): string | null =>
    existsSync(npmRegistryClients.complete) ? null : "the registry clients of npm could not be installed",
  pythonSerializers: (): string | null =>
    existsSync(pythonSerializers.program) ? null : "confluent-kafka's serializers could not be installed (python3 with venv is needed)",
  goRegistryClient: (): string | null =>
    existsSync(goRegistryClient.program) ? null : "franz-go's registry client could not be built (Go is needed)",
  grpcurl: (): string | null => (existsSync(grpcurl.program) ? null : "grpcurl could not be built (Go is needed)"),
  java: (): string | null =>
    existsSync(kafkaJars(KAFKA_VERSION)) ? null : "Kafka's tools could not be installed (a JDK and Maven are needed)",
};
