// What TLS, rules and logins cost Kafka's clients, on one node. kcat writes and reads 1 KiB records through a plain and an encrypted
// listener of a node and, with --kafka-libs, of Kafka, both syncing before they acknowledge. The part `java` also writes with Java's
// producer. Then kcat uses a node with 10 000 access rules, which does not sync. At last 1 000 clients log in at once after a restart, each
// as another user, while a further client sends requests.
// --rounds N  --kafka-libs DIR; in the environment: RECORDS=300000, CLIENTS=1000, PARTS=tls,java,rules,logins
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Ottla } from "@ottla/client";
import { kafka as protocol } from "@ottla/protocol";
import { NodeProcess } from "../test/rigs/node-process.ts";
import { KafkaWire } from "../test/compat/rig/wire.ts";
import { loginsAtOnce } from "./support/logins.ts";
import { cpuSeconds } from "./support/kafka-subject.ts";
import { createKafkaTopic, withTopic } from "./support/kafka-topic.ts";
import { produceToKafka } from "./support/kafka-load.ts";
import { kcatConsume, kcatProduce, linesOf1KiB, SHORT_FETCH_WAIT } from "./support/librdkafka.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine, ratio } from "./support/report.ts";
import { startTlsServers, type TlsServer, type TlsServers } from "./support/tls-servers.ts";

const { rounds, kafkaLibs, directory } = await benchOptions();
const records = Number(process.env["RECORDS"] ?? 300_000);
const clients = Number(process.env["CLIENTS"] ?? 1000);
const parts = (process.env["PARTS"] ?? "tls,java,rules,logins").split(",");
const rules = 10_000;
/** These rounds do not count. After only one, Kafka's JVM is still getting faster. */
const warmUpRounds = 3;

/** The figures of each round. */
interface Run {
  readonly produced: number[];
  readonly consumed: number[];
  /** The same as `produced`, with Java's producer. */
  readonly producedByJava: number[];
  /** Processor time of the server, in milliseconds for each MB. */
  readonly producingCpu: number[];
  readonly consumingCpu: number[];
}
const run = (): Run => ({ produced: [], consumed: [], producedByJava: [], producingCpu: [], consumingCpu: [] });

interface Server extends TlsServer {
  readonly figures: { readonly plain: Run; readonly tls: Run };
}

console.log(machine());
const lines = await linesOf1KiB(join(directory, "lines"), records);
if (parts.includes("tls")) await measureTls();
if (parts.includes("rules")) await measureRules();
if (parts.includes("logins")) await measureLogins();

async function measureTls(): Promise<void> {
  await using started = await startTlsServers(kafkaLibs, directory);
  const servers = started.servers.map((server) => ({ ...server, figures: { plain: run(), tls: run() } }));
  // The servers take turns at going first, so that neither always inherits the other's writes to the disk.
  for (let round = 0; round < warmUpRounds + rounds; round += 1) {
    for (const listener of ["plain", "tls"] as const)
      for (const server of round % 2 === 0 ? servers : servers.toReversed())
        await loadListener(started, server, listener, round, round < warmUpRounds ? run() : server.figures[listener]);
  }
  for (const { name, figures } of servers) {
    report(`${name}, plain`, figures.plain);
    report(`${name}, TLS`, figures.tls);
    compare(`${name} with TLS, of its speed without`, figures.tls, figures.plain);
  }
  const [ottla, kafka] = servers;
  if (ottla && kafka) compare("Ottla with TLS, of Kafka's speed with TLS", ottla.figures.tls, kafka.figures.tls);
}

async function loadListener(
  { authority, kcatSettings }: TlsServers,
  { pid, addresses }: Server,
  listener: "plain" | "tls",
  round: number,
  into: Run,
): Promise<void> {
  const isTls = listener === "tls";
  const encryptedJava = ["security.protocol=SSL", "ssl.truststore.type=PEM", `ssl.truststore.location=${authority}`];
  await withTopic(addresses.plain, `${listener}-${round}`, async (topic) => {
    await load(pid, addresses[listener], topic, isTls ? kcatSettings : [], into);
    if (!kafkaLibs || !parts.includes("java")) return;
    const task = { topic, records, warmup: records / 2, lingerMs: 5, properties: isTls ? encryptedJava : [] };
    into.producedByJava.push((await produceToKafka(kafkaLibs, addresses[listener], task)).recordsPerSecond);
  });
}

/** Measures a node that has the rules, first without an authorizer and then with it. */
async function measureRules(): Promise<void> {
  const [off, on] = [run(), run()];
  for (let round = 0; round < rounds; round += 1) {
    const name = `rules-${round}`;
    const open = await startNode(name, {});
    await writeRules(open);
    for (const topic of ["off-warm-up", "off", "on-warm-up", "on"])
      await createKafkaTopic(open.kafkaBootstrap[0] ?? "", `bench-${topic}`, 6, {});
    await warmUpAndLoad(open, "bench-off", off);
    await open.stop();
    const asking = await startNode(name, { "authorizer.class.name": "acl" });
    await warmUpAndLoad(asking, "bench-on", on);
    await stop(asking, name);
  }
  report("without an authorizer", off);
  report(`with ${rules} rules`, on);
  console.log(ratio("processor time with rules, of that without", on.producingCpu, off.producingCpu));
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

async function warmUpAndLoad({ pid, kafkaBootstrap: [bootstrap = ""] }: NodeProcess, topic: string, into: Run): Promise<void> {
  await load(pid, bootstrap, `${topic}-warm-up`, [], run());
  await load(pid, bootstrap, topic, [], into);
}

/** Writes to an empty topic with kcat, and reads it back. */
async function load(pid: number, bootstrap: string, topic: string, extra: readonly string[], into: Run): Promise<void> {
  const cpuMsPerMb = async (): Promise<number> => (1000 * (await cpuSeconds([pid]))) / ((records * 1024) / 1e6);
  const atStart = await cpuMsPerMb();
  into.produced.push(await kcatProduce(bootstrap, topic, lines, records, extra));
  const between = await cpuMsPerMb();
  into.consumed.push(await kcatConsume(bootstrap, topic, records, [SHORT_FETCH_WAIT, ...extra]));
  into.producingCpu.push(between - atStart);
  into.consumingCpu.push((await cpuMsPerMb()) - between);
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

function report(what: string, { produced, consumed, producedByJava, producingCpu, consumingCpu }: Run): void {
  console.log(line(`${what}: produced`, produced, "records/s"));
  console.log(line(`${what}: consumed`, consumed, "records/s"));
  if (producedByJava.length > 0) console.log(line(`${what}: produced by Java`, producedByJava, "records/s"));
  console.log(line(`${what}: the server's processor time for what kcat produced`, producingCpu, "ms per MB", 2));
  console.log(line(`${what}: the server's processor time for what kcat consumed`, consumingCpu, "ms per MB", 2));
}

function compare(what: string, one: Run, other: Run): void {
  console.log(ratio(`${what}: produced`, one.produced, other.produced));
  console.log(ratio(`${what}: consumed`, one.consumed, other.consumed));
  if (one.producedByJava.length > 0) console.log(ratio(`${what}: produced by Java`, one.producedByJava, other.producedByJava));
}
