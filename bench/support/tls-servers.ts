// Single nodes of Ottla and of Kafka that have a plain and an encrypted listener. Both sync before they acknowledge.
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { KafkaProcess } from "../../test/rigs/kafka/kafka-process.ts";
import { command, NodeProcess } from "../../test/rigs/node-process.ts";
import { freePorts } from "../../test/rigs/ports.ts";
import { capture } from "./run-ottla.ts";

export interface TlsServer {
  readonly name: "Ottla" | "Kafka";
  readonly pid: number;
  readonly addresses: { readonly plain: string; readonly tls: string };
}

export interface TlsServers extends AsyncDisposable {
  readonly servers: readonly TlsServer[];
  /** The file of the CA that clients must trust. */
  readonly authority: string;
  /** The settings with which kcat uses an encrypted listener. */
  readonly kcatSettings: readonly string[];
}

/** @param kafkaLibs without Kafka's jars, only Ottla is started */
export async function startTlsServers(kafkaLibs: string | undefined, directory: string): Promise<TlsServers> {
  await using starting = new AsyncDisposableStack();
  const place = join(directory, "tls");
  starting.defer(() => rm(place, { recursive: true, force: true }));
  await capture(process.execPath, [command, "cert", "create", "--dir", join(place, "certificates"), "--node", "1=127.0.0.1"]);
  const keys = { "ssl.keystore.type": "PEM", "ssl.keystore.location": join(place, "certificates/node-1.pem") };
  const node = await NodeProcess.start({
    dataDir: join(place, "ottla"),
    settings: { ...keys, "grpc.listeners": "127.0.0.1:0", listeners: "PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0" },
  });
  starting.defer(async () => void (await node.stop()));
  const [plain = "", tls = ""] = node.kafkaBootstrap;
  const servers: TlsServer[] = [{ name: "Ottla", pid: node.pid, addresses: { plain, tls } }];
  if (kafkaLibs !== undefined) {
    const [securedPort, ...ports] = await freePorts(3);
    const secured = `127.0.0.1:${securedPort}`;
    const settings = { ...keys, "log.flush.interval.messages": "1" };
    const kafka = starting.use(await KafkaProcess.start(kafkaLibs, join(place, "kafka"), { fresh: true, ports, secured, settings }));
    servers.push({ name: "Kafka", pid: kafka.pid, addresses: { plain: kafka.bootstrap, tls: secured } });
  }
  const authority = join(place, "certificates/ca.pem");
  const running = starting.move();
  return {
    servers,
    authority,
    kcatSettings: ["security.protocol=ssl", `ssl.ca.location=${authority}`],
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}
