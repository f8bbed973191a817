import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { fetchKafka, KAFKA_VERSION } from "../../rigs/kafka/jars.ts";
import { RECORDED_KAFKA_VERSION } from "../kafka-api-versions.ts";
import {
  debeziumLibraries,
  flinkLibraries,
  goClient,
  goRegistryClient,
  goShareWorker,
  goSteps,
  goVersionGuess,
  grpcurl,
  isOnPath,
  type Jars,
  javaLibraries,
  LAST_KAFKA_WITH_TRANSACTIONS_V1,
  platformatic,
  npmRegistryClients,
  python,
  pythonSerializers,
  registryClientVersions,
  shareLibraries,
  versions,
} from "./tools.ts";

/** grpcurl alone takes a processor for minutes. */
const withinMs = 600_000;

/** Different installers can run side by side. */
export const INSTALLERS = ["maven", "pip", "npm", "go"] as const;
export type Installer = (typeof INSTALLERS)[number];
type Print = (line: string) => void;

const pythonClients = [
  `confluent-kafka==${versions.confluentKafka}`,
  `kafka-python==${versions.kafkaPython}`,
  `aiokafka==${versions.aiokafka}`,
];
const serializers = [`confluent-kafka[avro,json,protobuf]==${versions.confluentKafka}`, "grpcio-tools"];

/** A client without a `part` is needed by every part of the suite. */
const clients: readonly { readonly part?: string; readonly by: Installer; install(print: Print): void }[] = [
  { by: "maven", install: (print) => installKafka(KAFKA_VERSION, print) },
  { by: "maven", install: (print) => installKafka(RECORDED_KAFKA_VERSION, print) },
  { by: "pip", install: (print) => installPython(python, pythonClients, print) },
  { by: "npm", install: installPlatformatic },
  { by: "go", install: installGrpcurl },
  { by: "go", install: (print) => installGoProgram(goVersionGuess, "exactly-once", print, "./guess") },
  { part: "exactly-once", by: "maven", install: (print) => installJars(javaLibraries, "exactly-once", print) },
  { part: "exactly-once", by: "maven", install: (print) => installKafka(LAST_KAFKA_WITH_TRANSACTIONS_V1, print) },
  { part: "exactly-once", by: "go", install: (print) => installGoProgram(goClient, "exactly-once", print) },
  { part: "exactly-once", by: "go", install: (print) => installGoProgram(goSteps, "exactly-once", print, "./steps") },
  { part: "share-groups", by: "maven", install: (print) => installJars(shareLibraries, "share-groups", print) },
  { part: "share-groups", by: "go", install: (print) => installGoProgram(goShareWorker, "share-groups", print) },
  { part: "pipelines", by: "maven", install: (print) => installJars(flinkLibraries, "pipelines/flink", print) },
  { part: "pipelines", by: "maven", install: (print) => installJars(debeziumLibraries, "pipelines/debezium", print) },
  { part: "schemas", by: "pip", install: (print) => installPython(pythonSerializers, serializers, print) },
  { part: "schemas", by: "npm", install: installNpmRegistryClients },
  { part: "schemas", by: "go", install: (print) => installGoProgram(goRegistryClient, "schemas", print) },
];

/** Brings the clients that are not part of this repository. What does not come is missing, and its tests say so. */
export function install(print: Print, parts: readonly string[] = [], installers: readonly Installer[] = INSTALLERS): void {
  for (const client of clients)
    if (installers.includes(client.by) && (client.part === undefined || parts.includes(client.part))) client.install(print);
}

function installPlatformatic(print: Print): void {
  once(platformatic.directory, platformatic.complete, print, (directory) => {
    writeFileSync(join(directory, "package.json"), JSON.stringify({ private: true, type: "module" }));
    run("npm", [
      "install",
      "--silent",
      "--no-audit",
      "--no-fund",
      "--prefix",
      directory,
      `@platformatic/kafka@${versions.platformaticKafka}`,
    ]);
  });
}

function installGrpcurl(print: Print): void {
  once(grpcurl.directory, grpcurl.program, print, (directory) => {
    if (!isOnPath("go")) throw new Error("Go is not installed");
    run("go", ["install", `github.com/fullstorydev/grpcurl/cmd/grpcurl@v${grpcurl.version}`], { GOBIN: directory });
  });
}

export function installNpmRegistryClients(print: Print): void {
  once(npmRegistryClients.directory, npmRegistryClients.complete, print, (directory) => {
    writeFileSync(join(directory, "package.json"), JSON.stringify({ private: true }));
    const { kafkajs, confluent } = registryClientVersions;
    const packages = [`@kafkajs/confluent-schema-registry@${kafkajs}`, `@confluentinc/schemaregistry@${confluent}`];
    run("npm", ["install", "--silent", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix", directory, ...packages]);
  });
}

function installKafka(version: string, print: Print): void {
  try {
    fetchKafka(version);
  } catch (error) {
    print(`Not installed: ${String(error)}`);
  }
}

function installPython({ directory, program }: typeof python, packages: readonly string[], print: Print): void {
  once(directory, program, print, () => {
    if (!isOnPath("python3")) throw new Error("python3 is not installed");
    run("python3", ["-m", "venv", directory]);
    run(program, ["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-compile", ...packages]);
  });
}

/** Brings what the pom.xml of a folder beside this one names. */
function installJars({ directory, complete, versions: pinned }: Jars, folder: string, print: Print): void {
  once(directory, complete, print, () => {
    if (!isOnPath("mvn")) throw new Error("Maven is not installed");
    const pom = fileURLToPath(new URL(`../${folder}/pom.xml`, import.meta.url));
    const properties = Object.entries(pinned).map(([name, version]) => `-D${name}=${version}`);
    run("mvn", [
      "-q",
      "-B",
      "-f",
      pom,
      ...properties,
      "validate",
      "dependency:copy-dependencies",
      `-DoutputDirectory=${join(directory, "libs")}`,
    ]);
  });
}

function installGoProgram({ directory, program }: typeof goClient, folder: string, print: Print, goPackage = "."): void {
  once(directory, program, print, () => {
    if (!isOnPath("go")) throw new Error("Go is not installed");
    run("go", ["build", "-C", fileURLToPath(new URL(`../${folder}/franz-go`, import.meta.url)), "-o", program, goPackage]);
  });
}

/** A directory without its mark was left by an installation that did not end. */
function once(directory: string, program: string, print: Print, make: (directory: string) => void): void {
  const mark = join(directory, "complete");
  if (existsSync(mark) && existsSync(program)) return;
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  try {
    make(directory);
    writeFileSync(mark, "");
  } catch (error) {
    rmSync(directory, { recursive: true, force: true });
    print(`Not installed: ${error instanceof Error ? error.message : String(error)}`);
  }
}

function run(program: string, args: readonly string[], env: Readonly<Record<string, string>> = {}): void {
  const { status, stderr, error } = spawnSync(program, args, {
    encoding: "utf8",
    timeout: withinMs,
    stdio: ["ignore", "ignore", "pipe"],
    env: { ...process.env, ...env },
  });
  if (status !== 0) throw new Error(`${program} ${args.join(" ")}: ${error?.message ?? stderr.trim()}`);
}
