import { fileURLToPath } from "node:url";
import { kafkaTool, platformatic as installed, python, whyNot } from "../rig/tools.ts";
import type { MemberKind, Read } from "./member.ts";

const path = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
const sessionTimeoutMs = 6_000;
const heartbeatMs = 500;

/** "PARTITION OFFSET" */
const parse = (line: string): Read[] => {
  const [partition = NaN, offset = NaN] = line.split(" ").map(Number);
  return [[partition, offset]];
};

const kcat: MemberKind = {
  name: "kcat -G",
  dropsLast: true,
  whyNot: whyNot.kcat,
  command: (bootstrap, group, topic) => [
    ...["kcat", "-b", bootstrap, "-u", "-q", "-f", "%p %o\n", "-X", "auto.offset.reset=earliest"],
    ...["-X", `session.timeout.ms=${sessionTimeoutMs}`, "-X", `heartbeat.interval.ms=${heartbeatMs}`, "-G", group, topic],
  ],
  parse,
};

const kafkajs: MemberKind = {
  name: "kafkajs",
  whyNot: () => null,
  command: (...to) => [process.execPath, path("kafkajs.mjs"), ...to],
  parse,
};

const quick = { "session.timeout.ms": sessionTimeoutMs, "heartbeat.interval.ms": heartbeatMs };
const quickInPython = { session_timeout_ms: sessionTimeoutMs, heartbeat_interval_ms: heartbeatMs };

/** The plain consumer of each client in the matrix, by the client's name. */
export const plainKinds = {
  kcat,
  librdkafka: inPython("librdkafka", "librdkafka", quick),
  kafkajs,
  "@platformatic/kafka": platformatic("@platformatic/kafka", "classic"),
  "Kafka's tools": java("VerifiableConsumer", "--session-timeout", String(sessionTimeoutMs)),
} as const satisfies Readonly<Record<string, MemberKind>>;

export const kinds: readonly MemberKind[] = [
  ...Object.values(plainKinds),
  inPython("librdkafka, cooperative-sticky", "librdkafka", { ...quick, "partition.assignment.strategy": "cooperative-sticky" }),
  inPython("librdkafka, group.protocol=consumer", "librdkafka", { "group.protocol": "consumer" }),
  platformatic("@platformatic/kafka, groupProtocol consumer", "consumer"),
  java("VerifiableConsumer, group.protocol=consumer", "--group-protocol", "consumer"),
  inPython("kafka-python", "kafka-python", quickInPython),
  inPython("aiokafka", "aiokafka", quickInPython),
];

function inPython(name: string, client: string, settings: object): MemberKind {
  const command: MemberKind["command"] = (...to) => [python.program, path("member.py"), client, ...to, JSON.stringify(settings)];
  return { name, whyNot: whyNot.python, command, parse };
}

function platformatic(name: string, protocol: "classic" | "consumer"): MemberKind {
  return {
    name,
    cwd: installed.directory,
    whyNot: whyNot.platformatic,
    command: (...to) => [process.execPath, path("platformatic.mjs"), ...to, protocol],
    parse,
  };
}

function java(name: string, ...settings: string[]): MemberKind {
  return {
    name,
    whyNot: whyNot.java,
    command: (bootstrap, group, topic) => [
      ...kafkaTool,
      ...["org.apache.kafka.tools.VerifiableConsumer", "--bootstrap-server", bootstrap, "--group-id", group, "--topic", topic],
      ...["--reset-policy", "earliest", "--enable-autocommit", ...settings],
    ],
    parse: consumed,
  };
}

/** VerifiableConsumer says the first and the last offset of what it took from a partition at once. */
function consumed(line: string): Read[] {
  if (!line.startsWith("{")) return [];
  const event: { name?: string; partitions?: { partition: number; minOffset: number; maxOffset: number }[] } = JSON.parse(line);
  if (event.name !== "records_consumed") return [];
  return (event.partitions ?? []).flatMap(({ partition, minOffset, maxOffset }) =>
    Array.from({ length: maxOffset - minOffset + 1 }, (_, at): Read => [partition, minOffset + at]),
  );
}
