import { resolve } from "node:path";
import type { Node } from "@ottla/node";
import { shellQuote, version } from "@ottla/protocol";
import {
  clientAuthOf,
  configOfListener,
  httpApiScope,
  type LoadedConfig,
  memoryLimitOf,
  type NodeConfig,
  speaksTls,
} from "@ottla/settings";
import { Command } from "commander";
import { messageOf } from "@ottla/host";
import { backupLine } from "../backup/banner.ts";
import { exitCodes } from "../exit-codes.ts";
import { tuneHeap } from "../heap-tuning.ts";
import { createTopics } from "../kafka-emulation/environment/create-topics.ts";
import { kafkaReadyLine, translateKafkaEnvironment } from "../kafka-emulation/environment/kafka-environment.ts";
import { untilAborted } from "../interrupt.ts";
import { DEFAULT_BOOTSTRAP } from "../connection/resolve-connection.ts";
import type { CommandContext } from "../invocation.ts";
import { nodeConfig } from "../node-config.ts";
import { setVariableCommand } from "../output/shell-variable.ts";
import { checkPortsOf } from "../running-node.ts";
import { runtimeAdvice } from "../runtime-advice.ts";
import { parseSettingFlags } from "../setting-flags.ts";

/** The process of a failed node exits after this time, even if the node has not stopped. */
const EXIT_AFTER_FAILURE_MS = 1000;

/** Starts something that runs for as long as the node does. */
export type Companion = (config: NodeConfig, starting: Promise<Node>, warn: (text: string) => void) => Disposable | null;

export function startCommand(context: CommandContext & { readonly companion?: Companion | undefined }): Command {
  return new Command("start")
    .argument(
      "[settings...]",
      "every setting as a flag: --data-dir ./data, --node-id 1, --log-segment-bytes 1073741824 (`ottla config list` shows all)",
    )
    .option("-c, --config <file>", "settings in a .properties file; the environment (OTTLA_DATA_DIR …) and flags override it")
    .option("--json", "one JSON line when ready, for programs", false)
    .option(
      "--secure",
      "encrypt every port and require a password: creates certificates and the user admin in ./certificates the first time",
      false,
    )
    .allowUnknownOption()
    .action(async (settings: string[], options: { config?: string; json: boolean; secure: boolean }) => {
      // An interrupt is the normal end of this command, so it exits with code 0.
      context.runsUntilStopped();
      const processStartMs = performance.now() - process.uptime() * 1000;
      const flags = parseSettingFlags(settings);
      // In a container that replaces a Kafka image, `kafka.env` is the environment with the KAFKA_… variables translated. Elsewhere it is
      // unchanged.
      const kafka = await translateKafkaEnvironment(context);
      // Loads the settings. With `--secure`, `secureNode` calls this function and passes its TLS and login settings as defaults, in
      // `secured`.
      const load = async (secured?: Readonly<Record<string, string>>): Promise<LoadedConfig> => {
        const own = await nodeConfig(flags, options.config, kafka.env, secured && { flag: "secure", settings: secured });
        const loaded = { ...own, warnings: [...kafka.notes, ...own.warnings] };
        // The ports are checked first, so that `--secure` makes no certificates for a node that cannot start.
        await checkPortsOf(loaded.config);
        return loaded;
      };
      // `environment` has the variables with which other commands reach a secured node.
      const { loaded, environment } = options.secure
        ? await (await import("../certificates/secured-node.ts")).secureNode(load, resolve("certificates"))
        : { loaded: await load(), environment: {} };
      const { nodeHost } = await import("@ottla/host");
      const { Node } = await import("@ottla/node");
      const { createLogger, createQuietStartLogger } = await import("../log-lines.ts");
      const { logger, endStart } = options.json
        ? { logger: createLogger(loaded.config, context.terminal), endStart: () => {} }
        : createQuietStartLogger(loaded.config, context.terminal);
      const advice = runtimeAdvice(process.versions.node);
      if (advice !== null) logger.warn({}, advice);
      tuneHeap(memoryLimitOf(loaded.config, nodeHost().memory?.limitBytes));
      const { signal } = context;
      signal.addEventListener("abort", () => logger.info({}, `Node ${loaded.config.nodeId} stops: ${abortReason(signal)}`), { once: true });
      const starting = Node.start({ loaded, logger, signal }).finally(endStart);
      using _ = context.companion?.(loaded.config, starting, (text) => logger.warn({}, text));
      await using node = await starting;
      // A broken disk can block the shutdown forever. The process exits anyway, because other nodes take over only once it is gone.
      void node.failed.then(() => setTimeout(() => process.exit(exitCodes.failed), EXIT_AFTER_FAILURE_MS).unref());
      await announce(node, loaded, performance.now() - processStartMs, options.json, environment, context);
      if (kafka.isKafkaContainer && !options.json) await context.terminal.write(kafkaReadyLine(node.nodeId));
      // The topics that the container's KAFKA_… variables ask for.
      if (kafka.topics.length > 0) void createTopics(kafka.topics, node.bootstrap, loaded.config, logger, signal);
      const stopped = await Promise.race([node.closed, untilAborted(context.signal)]);
      if (stopped instanceof Error) throw stopped;
      context.terminal.error(
        context.terminal.interactive ? "\nStopping: finishing pending requests, closing logs. Press Ctrl-C again to kill.\n" : "",
      );
      await node.close();
      logger.info({}, `Node ${loaded.config.nodeId} has shut down cleanly`);
    });
}

function abortReason({ reason }: AbortSignal): string {
  return messageOf(reason);
}

/** Prints that the node is ready, with its addresses and the commands to try next. */
async function announce(
  node: Node,
  loaded: LoadedConfig,
  elapsedMs: number,
  json: boolean,
  environment: Readonly<Record<string, string>>,
  { terminal, signal }: CommandContext,
): Promise<void> {
  const { config } = loaded;
  const http = node.httpAddress;
  const scheme = speaksTls(config.httpSecurityProtocol) ? "https" : "http";
  if (json) {
    return terminal.write(
      `${JSON.stringify({ event: "ready", version, nodeId: node.nodeId, clusterId: node.clusterId, bootstrap: node.bootstrap, kafka: node.kafkaBootstrap, http: http && `${http.host}:${http.port}`, schemaRegistry: node.schemaRegistry, dataDir: node.dataDirectory, startMs: Math.round(elapsedMs) })}\n`,
    );
  }
  const bootstrap = node.bootstrap.join(",");
  await terminal.write(
    [
      `Ottla ${version}: node ${node.nodeId} is ready after ${(elapsedMs / 1000).toFixed(2)} s`,
      `  clients    ${bootstrap}`,
      `  Kafka's    ${node.kafkaBootstrap.join(",")} (bootstrap.servers${kafkaSecurity(config)})`,
      ...(http ? [`  health     ${scheme}://${http.host}:${http.port}/healthz  /readyz  /metrics`] : []),
      ...(http && httpApiScope(loaded) !== "false"
        ? [`  console    ${scheme}://${http.host}:${http.port} in a browser; HTTP API below /api`]
        : []),
      ...(http && config.httpApiEnable === "auto" && httpApiScope(loaded) === "false"
        ? ["  console    off, because http.listeners is set; --http-api-enable local opens it to this machine"]
        : []),
      ...(node.schemaRegistry === null ? [] : [`  schemas    ${node.schemaRegistry} (schema.registry.url)`]),
      `  data       ${node.dataDirectory}`,
      ...(await backupLine(config, node.bootstrap, signal)),
      "",
      ...nextSteps(bootstrap, config, environment),
      "",
      "Ctrl-C stops the node; acknowledged records are kept.",
      "",
    ].join("\n"),
  );
}

/** A hint that names the `security.protocol` for Kafka's clients; empty for PLAINTEXT, or if the listeners use different protocols. */
function kafkaSecurity({ listeners, listenerSecurityProtocolMap: protocols }: NodeConfig): string {
  const [protocol = "PLAINTEXT", ...others] = new Set(listeners.map(({ name }) => protocols.get(name)));
  return protocol === "PLAINTEXT" || others.length > 0
    ? ""
    : `, security.protocol=${protocol}; docs/operations/secure-clients.md has the rest`;
}

/** The commands to try after a node has started. If the node requires a login, the lines say which variables to set instead.
 * @param bootstrap an address for clients
 * @param environment the variables with which commands reach the node, if they are known */
export function nextSteps(bootstrap: string, config: NodeConfig, environment: Readonly<Record<string, string>>): string[] {
  // If the variables are known, the commands need no flags. Null means that flags are not enough to reach the node.
  const flags = Object.keys(environment).length > 0 ? "" : flagsFor(config);
  if (flags === null)
    return [
      "Commands in another terminal reach this node as a user with rights:",
      ...(speaksTls(config.grpcSecurityProtocol)
        ? [`  ${setVariableCommand("OTTLA_TLS_CA", "FILE")}  # the authority that has signed the certificate of this node`]
        : []),
      `  ${setVariableCommand("OTTLA_USER", "NAME")}`,
      `  ${setVariableCommand("OTTLA_PASSWORD_FILE", "FILE")}`,
      ...(bootstrap === DEFAULT_BOOTSTRAP ? [] : [`  ${setVariableCommand("OTTLA_BOOTSTRAP", bootstrap)}`]),
    ];
  const options = `${bootstrap === DEFAULT_BOOTSTRAP ? "" : ` -b ${bootstrap}`}${flags}`;
  return [
    "Next, in another terminal:",
    ...Object.entries(environment).map(([name, value]) => `  ${setVariableCommand(name, value)}`),
    `  npx ottla topic create orders --partitions 3${options}`,
    `  echo '{"id":1}' | npx ottla produce orders${options}`,
    `  npx ottla consume orders${options}`,
    `  npx ottla cluster status${options}`,
  ];
}

/**
 * The flags that a command needs to reach the node. Null if flags are not enough: it also needs a login, a client certificate, or a
 * certificate authority that the settings do not name.
 */
function flagsFor(config: NodeConfig): string | null {
  const { grpcSecurityProtocol: protocol, authorizerClassName } = config;
  if (protocol.startsWith("SASL_") || authorizerClassName !== "") return null;
  if (!speaksTls(protocol)) return "";
  const { sslTruststoreLocation: authority } = configOfListener(config, "grpc");
  return clientAuthOf(config, "grpc") === "required" || authority === "" ? null : ` --tls-ca ${shellQuote(authority)}`;
}
