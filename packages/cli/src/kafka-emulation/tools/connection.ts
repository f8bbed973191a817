import { setTimeout as delay } from "node:timers/promises";
import type { Ottla, SecurityOptions } from "@ottla/client";
import { parseProperties } from "@ottla/settings";
import { kafkaProblem } from "../../commands/check-kafka.ts";
import { ClientProperties } from "../../connection/client-properties.ts";
import { jaasOption } from "../../connection/jaas.ts";
import { type ClusterOptions, type CommandContext, withClient } from "../../invocation.ts";
import { readSettingsFile } from "../../text-files.ts";
import type { ToolOptions, OptionTable } from "./options.ts";

/** The connection options that Ottla's emulations of Kafka's command-line tools share. "value" marks an option that takes one value.
 * `instead` marks an unsupported option, and is the advice that its user gets. */
export const connectionOptions = {
  "bootstrap-server": "value",
  "command-config": "value",
  zookeeper: { instead: "use --bootstrap-server HOST:PORT, with the address of a broker. Kafka's own tools dropped --zookeeper, too" },
} as const satisfies OptionTable;

/** How long to wait for a broker. Kafka's tools wait this long too, and scripts rely on that while a broker starts. */
const BROKER_WAIT_MS = 60_000;
const PAUSE_MS = 500;

/** The gRPC ports to try on a broker's host. Ottla's container image listens on 9093, or on 9193 if a Kafka listener uses 9093. */
const GRPC_PORTS = [9193, 9093];

/**
 * Runs `work` with an Ottla client for the cluster whose Kafka address is in --bootstrap-server. Waits for a broker that is still starting.
 * @throws Error when no broker answers within a minute
 */
export async function withCluster<T>(options: ToolOptions, context: CommandContext, work: (ottla: Ottla) => Promise<T>): Promise<T> {
  const servers = (options.get("bootstrap-server") ?? options.get("broker-list") ?? options.required("bootstrap-server")).split(",");
  const file = ["command-config", "producer.config", "consumer.config"].flatMap((name) => options.get(name) ?? [])[0];
  const cluster = await waitForCluster(servers, file === undefined ? {} : await readSecurityOptions(file), context);
  return await withClient(cluster, work);
}

/** Waits until one of the servers responds, and returns the options for Ottla's client, which connects to the gRPC port of the same hosts.
 * @param servers addresses of Kafka listeners, `host:port` */
export async function waitForCluster(
  servers: readonly string[],
  security: SecurityOptions,
  context: CommandContext,
): Promise<ClusterOptions> {
  const addresses = servers.map((server) => server.trim()).filter((server) => server !== "");
  await untilOneAnswers(addresses, security, context);
  const hosts = [...new Set(addresses.map((address) => address.replace(/:\d+$/, "")))];
  const bootstrap = context.env.OTTLA_BOOTSTRAP?.split(",") ?? hosts.flatMap((host) => GRPC_PORTS.map((port) => `${host}:${port}`));
  return { bootstrap, protocol: "grpc", security, json: false, timeoutMs: 30_000, context };
}

async function untilOneAnswers(
  addresses: readonly string[],
  security: SecurityOptions,
  { signal, terminal }: CommandContext,
): Promise<void> {
  const startMs = performance.now();
  for (let attempt = 1; ; attempt += 1) {
    const problems: string[] = [];
    for (const address of addresses) {
      // The reason why no Kafka listener responds at the address; null if one does.
      const problem = await kafkaProblem(address, security, { signal: AbortSignal.any([signal, AbortSignal.timeout(5_000)]) });
      if (problem === null) return;
      problems.push(problem);
    }
    signal.throwIfAborted();
    if (performance.now() - startMs > BROKER_WAIT_MS)
      throw new Error(`No broker answers within ${BROKER_WAIT_MS / 1000} s: ${problems.join("; ")}`);
    if (attempt === 1) terminal.error(`Waiting for a broker: ${problems.join("; ")}\n`);
    await delay(PAUSE_MS, undefined, { signal });
  }
}

/** Reads credentials and TLS options from the .properties file of a Kafka client.
 * @throws UsageError for a truststore that is not a PEM file */
export async function readSecurityOptions(path: string): Promise<Pick<SecurityOptions, "tls" | "user"> & { readonly password?: string }> {
  const text = await readSettingsFile(path);
  const settings = new Map(parseProperties(text).map(({ name, value }) => [name, value]));
  const jaas = settings.get("sasl.jaas.config") ?? "";
  const [user, password] = [jaasOption(jaas, "username"), jaasOption(jaas, "password")];
  const credentials = user === undefined || password === undefined ? {} : { user, password };
  if (!(settings.get("security.protocol") ?? "PLAINTEXT").trim().toUpperCase().endsWith("SSL")) return credentials;
  const trust = new ClientProperties(path).trust();
  return { ...credentials, tls: Object.keys(trust).length === 0 ? true : trust };
}
