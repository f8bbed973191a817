// What TLS, rules and logins cost Kafka's clients, on one node. kcat, and with --kafka-libs Java's producer, write and read 1 KiB records
// through a plain and an encrypted listener of the same node, and of Kafka; then through a node with 10 000 access rules. At last 1 000
// clients log in at once after a restart, each as another user, while a further client sends requests.
// --rounds N  --kafka-libs DIR; in the environment: RECORDS=1000000, CLIENTS=1000, PARTS=tls,rules,logins
import { spawnSync } from "node:child_process";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Ottla } from "@ottla/client";
import { kafka as protocol } from "@ottla/protocol";
import { command, NodeProcess } from "../test/rigs/node-process.ts";
import { KafkaWire } from "../test/compat/rig/wire.ts";
import { loginsAtOnce } from "./support/logins.ts";
import { cpuSeconds } from "./support/kafka-subject.ts";
import { createKafkaTopic } from "./support/kafka-topic.ts";
import { produceToKafka } from "./support/kafka-load.ts";
import { KafkaProcess } from "../test/rigs/kafka/kafka-process.ts";
import { kcatConsume, kcatProduce, linesOf1KiB } from "./support/librdkafka.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine, ratio } from "./support/report.ts";

const { rounds, kafkaLibs, directory } = await benchOptions();
const records = Number(process.env["RECORDS"] ?? 1_000_000);
const clients = Number(process.env["CLIENTS"] ?? 1000);
const parts = (process.env["PARTS"] ?? "tls,rules,logins").split(",");
const rules = 10_000;
const certificates = join(directory, "certificates");
const [authority, certificate] = [join(certificates, "ca.pem"), join(certificates, "node-1.pem")];
const encrypted = ["security.protocol=ssl", `ssl.ca.location=${authority}`];
const encryptedJava = ["security.protocol=SSL", "ssl.truststore.type=PEM", `ssl.truststore.location=${authority}`];

interface Run {
  readonly produced: number[];
  readonly consumed: number[];
  /** The same as `produced`, with Java's producer. */
  readonly producedByJava: number[];
  /** Processor time of the node for a million records produced. */
  readonly cpu: number[];
}
const run = (): Run => ({ produced: [], consumed: [], producedByJava: [], cpu: [] });

console.log(machine());
const made = spawnSync(process.execPath, [command, "cert", "create", "--dir", certificates, "--node", "1=127.0.0.1"], { encoding: "utf8" });
if (made.status !== 0) throw new Error(made.stderr);
const lines = await linesOf1KiB(join(directory, "lines"), records);
if (parts.includes("tls")) await measureTls();
if (parts.includes("rules")) await measureRules();
if (parts.includes("logins")) await measureLogins();

async function measureTls(): Promise<void> {
  const figures = { Ottla: { plain: run(), tls: run() }, Kafka: { plain: run(), tls: run() } };
  const keys = { "ssl.keystore.type": "PEM", "ssl.keystore.location": certificate };
  for (let round = 0; round < rounds; round += 1) {
    const node = await startNode(`tls-${round}`, { ...keys, listeners: "PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0" });
    const [plain = "", tls = ""] = node.kafkaBootstrap;
    await load(node.pid, plain, "plain", [], figures.Ottla.plain);
    await load(node.pid, tls, "tls", encrypted, figures.Ottla.tls);
    await loadByJava(plain, tls, figures.Ottla);
    await stop(node, `tls-${round}`);
    if (!kafkaLibs) continue;
    const secured = "127.0.0.1:19700";
    const kafka = await KafkaProcess.start(kafkaLibs, join(directory, "kafka"), { fresh: true, secured, settings: keys });
    await load(kafka.pid, kafka.bootstrap, "plain", [], figures.Kafka.plain);
    await load(kafka.pid, secured, "tls", encrypted, figures.Kafka.tls);
    await loadByJava(kafka.bootstrap, secured, figures.Kafka);
    await kafka.kill();
  }
  for (const [who, { plain, tls }] of Object.entries(figures)) {
    if (plain.produced.length === 0) continue;
    report(`${who}, plain`, plain);
    report(`${who}, TLS`, tls);
    console.log(ratio(`${who}: produced with TLS, of the speed without`, tls.produced, plain.produced));
    console.log(ratio(`${who}: consumed with TLS, of the speed without`, tls.consumed, plain.consumed));
    if (kafkaLibs) console.log(ratio(`${who}: produced by Java with TLS, of the speed without`, tls.producedByJava, plain.producedByJava));
  }
}

/** Measures a node that has the rules, first without an authorizer and then with it. */
async function measureRules(): Promise<void> {
  const [off, on] = [run(), run()];
  for (let round = 0; round < rounds; round += 1) {
    const name = `rules-${round}`;
    const open = await startNode(name, {});
    await writeRules(open);
    await load(open.pid, open.kafkaBootstrap[0] ?? "", "off", [], off);
    await createKafkaTopic(open.kafkaBootstrap[0] ?? "", "bench-on", 6, {});
    await open.stop();
    const asking = await startNode(name, { "authorizer.class.name": "acl" });
    await load(asking.pid, asking.kafkaBootstrap[0] ?? "", "on", [], on);
    await stop(asking, name);
  }
  report("without an authorizer", off);
  report(`with ${rules} rules`, on);
  console.log(ratio("processor time with rules, of that without", on.cpu, off.cpu));
  console.log(ratio("consumed with rules, of the speed without", on.consumed, off.consumed));
}

async function writeRules({ bootstrap }: NodeProcess): Promise<void> {
  await using ottla = new Ottla({ bootstrap });
  const admin = ottla.admin();
  const rule = { resourceType: "topic", operation: "all" } as const;
  const others = Array.from({ length: rules - 2 }, (_, at) => ({
    ...rule,
    principal: `User:user-${at % 100}`,
    resource: `bench-${at}`,
    prefixed: at % 2 === 0,
  }));
  for (let at = 0; at < others.length; at += 1000) await admin.createAcls(others.slice(at, at + 1000));
  await admin.createAcls([
    { ...rule, principal: "User:ANONYMOUS", resource: "bench-", prefixed: true },
    { ...rule, principal: "User:ANONYMOUS", resourceType: "cluster", resource: "kafka-cluster" },
  ]);
}

async function measureLogins(): Promise<void> {
  const users = Array.from({ length: clients }, (_, at) => ({ name: `user-${at}`, password: `password of ${at}` }));
  const settings = {
    listeners: "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0",
    "grpc.security.protocol": "PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
  };
  const first = await startNode("logins", settings);
  {
    await using ottla = new Ottla({ bootstrap: first.bootstrap });
    await ottla.admin().setPasswords(users);
  }
  await first.stop();
  for (const mechanism of ["SCRAM-SHA-256", "PLAIN"] as const) {
    const seconds: number[] = [];
    const besides: number[] = [];
    for (let round = 0; round < rounds; round += 1) {
      // Started again for each round, because a node caches the passwords that it has checked.
      const node = await startNode("logins", settings);
      const [plain = "", secured = ""] = node.kafkaBootstrap;
      const beside = requestMeanwhile(plain);
      seconds.push(await loginsAtOnce(secured, mechanism, users));
      besides.push(await beside());
      await node.stop();
    }
    console.log(line(`${clients} clients log in at once by ${mechanism}`, seconds, "s", 2));
    console.log(line("longest answer to another client meanwhile", besides, "ms", 1));
  }
}

/** Starts a client that sends a hundred requests a second.
 * @returns a function that ends it and returns the longest time that it waited for an answer */
function requestMeanwhile(bootstrap: string): () => Promise<number> {
  let longestMs = 0;
  let over = false;
  const asking = (async () => {
    await using wire = await KafkaWire.connect(bootstrap);
    while (!over) {
      const askedMs = performance.now();
      await wire.ask(protocol.apis.apiVersions, 3, { clientSoftwareName: "bench", clientSoftwareVersion: "1" });
      longestMs = Math.max(longestMs, performance.now() - askedMs);
      await delay(10);
    }
  })();
  return async () => {
    over = true;
    await asking;
    return longestMs;
  };
}

/** Writes and reads with kcat: one run that does not count, then one that does. */
async function load(pid: number, bootstrap: string, name: string, extra: readonly string[], into: Run): Promise<void> {
  const topic = `bench-${name}`;
  if (extra.length === 0 && name !== "on") await createKafkaTopic(bootstrap, topic, 6, {});
  await kcatProduce(bootstrap, topic, lines, records, extra);
  const before = await cpuSeconds([pid]);
  into.produced.push(await kcatProduce(bootstrap, topic, lines, records, extra));
  into.cpu.push((((await cpuSeconds([pid])) - before) / records) * 1e6);
  into.consumed.push(await kcatConsume(bootstrap, topic, 2 * records, extra));
}

/** Writes with Java's producer through both listeners, each time to the same topic. */
async function loadByJava(plain: string, tls: string, into: { readonly plain: Run; readonly tls: Run }): Promise<void> {
  if (!kafkaLibs) return;
  const task = { topic: "bench-plain", records, warmup: records / 2, lingerMs: 5 };
  into.plain.producedByJava.push((await produceToKafka(kafkaLibs, plain, task)).recordsPerSecond);
  into.tls.producedByJava.push((await produceToKafka(kafkaLibs, tls, { ...task, properties: encryptedJava })).recordsPerSecond);
}

function startNode(name: string, settings: Readonly<Record<string, string>>): Promise<NodeProcess> {
  return NodeProcess.start({
    dataDir: join(directory, name),
    settings: { "grpc.listeners": "127.0.0.1:0", "log.flush.policy": "os", ...settings },
  });
}

async function stop(node: NodeProcess, name: string): Promise<void> {
  await node.stop();
  await rm(join(directory, name), { recursive: true });
}

function report(what: string, { produced, consumed, cpu }: Run): void {
  console.log(line(`${what}: produced`, produced, "records/s"));
  console.log(line(`${what}: consumed`, consumed, "records/s"));
  console.log(line(`${what}: processor time of the node`, cpu, "s per million records", 2));
}
