import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { runTool } from "../../compat/rig/run-tool.ts";
import { eventually, ottla } from "./run-file.ts";

const run = promisify(execFile);
const PORT = 6_493;
const SCRIPTS = "/etc/confluent/docker";

/**
 * One way in which the Kafka modules of Testcontainers start a broker: they replace the command by a script, and wait for a line of the
 * log.
 */
export interface StartScript {
  readonly name: string;
  readonly env: Readonly<Record<string, string>>;
  readonly commands: readonly string[];
  readonly awaited: readonly RegExp[];
}

const listeners = "PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092";
const protocols = "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT";

export const startScripts: readonly StartScript[] = [
  {
    name: "testcontainers-kraft",
    env: {
      CLUSTER_ID: "MkU3OEVBNTcwNTJENDM2Qk",
      KAFKA_NODE_ID: "1",
      KAFKA_PROCESS_ROLES: "broker,controller",
      KAFKA_CONTROLLER_QUORUM_VOTERS: "1@localhost:9094",
      KAFKA_LISTENERS: `${listeners},CONTROLLER://0.0.0.0:9094`,
    },
    commands: [
      `. ${SCRIPTS}/bash-config`,
      `echo 'kafka-storage format -t id' >> ${SCRIPTS}/configure`,
      `${SCRIPTS}/configure`,
      `${SCRIPTS}/launch`,
    ],
    awaited: [/Transitioning from RECOVERY to RUNNING/, /Kafka Server started/],
  },
  {
    name: "testcontainers-zookeeper",
    env: { KAFKA_BROKER_ID: "1", KAFKA_ZOOKEEPER_CONNECT: "localhost:2181", KAFKA_LISTENERS: listeners },
    commands: ["echo clientPort=2181 > /tmp/zk.properties", "zookeeper-server-start /tmp/zk.properties &", `${SCRIPTS}/run`],
    awaited: [/\[KafkaServer id=1\] started/],
  },
];

/** @returns what was seen, in a few words each */
export async function runStartScript({ env, commands, awaited }: StartScript): Promise<string[]> {
  const advertised = `export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:${PORT},BROKER://$(hostname):9092`;
  const variables = Object.entries({ ...env, KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: protocols }).map(
    ([name, value]) => `--env=${name}=${value}`,
  );
  const script = ["set -e", advertised, ...commands].join("\n");
  const started = await run("docker", ["run", "--detach", `--publish=127.0.0.1:${PORT}:9093`, ...variables, ottla, "sh", "-c", script]);
  const container = started.stdout.trim();
  try {
    await eventually("log line of a started broker", async () => {
      const { stdout, stderr } = await run("docker", ["logs", container]);
      return awaited.every((line) => line.test(stdout)) ? null : stdout + stderr;
    });
    const kcat = ["kcat", "-b", `127.0.0.1:${PORT}`, "-t", "samovar"];
    await runTool([...kcat, "-P"], { lines: ["tea"] });
    const read = await runTool([...kcat, "-C", "-e", "-q"]);
    if (read.trim() !== "tea") throw new Error(`A client on the host reads "${read}" and not "tea"`);
    return ["logs that it has started", "host writes and reads"];
  } finally {
    await run("docker", ["rm", "--force", "--volumes", container]);
  }
}
