import { resolve } from "node:path";
import { LogLevel } from "@ottla/broker";
import { type Address, exposedFiles, type Host, type Logger, type Metric, nodeHost } from "@ottla/host";
import { assert, escapeControlCharacters, shellQuote, uuidFromBytes } from "@ottla/protocol";
import { type LoadedConfig, loadNodeConfig, type NodeConfig, withMemoryPlan } from "@ottla/settings";
import { destination, pino } from "pino";
import { DataDirectory } from "./data-directory.ts";
import { FatalSignal } from "./fatal.ts";
import type { Health } from "./http/http-listener.ts";
import { type NodeInspector, NodeComponents } from "./components.ts";
import { checkPrincipalRules } from "./tls/principal-rules.ts";
import { restrictDataDirectory } from "./private-data.ts";
import { rejectOpenStart } from "./restore/source-security.ts";

/** Settings by their dotted names, as in a file: `{ "data.dir": "/var/lib/ottla", "grpc.listeners": "127.0.0.1:0" }`. */
export type Settings = Readonly<Record<string, string | number | boolean>>;

export interface NodeOptions {
  /** Settings by their dotted names; omitted settings have their defaults (docs/reference/settings.md). */
  readonly config?: Settings;
  /** Instead of `config`: settings already loaded from a file, the environment and flags. */
  readonly loaded?: LoadedConfig;
  /** The machine to run on; the real one by default. */
  readonly host?: Host;
  /** Any pino logger; by default warnings and errors go to standard error. */
  readonly logger?: Logger;
  /**
   * Aborts the start and stops the parts that have started; {@link Node.start} then rejects with the signal's reason. A node that has
   * started is stopped by `close`.
   */
  readonly signal?: AbortSignal;
  /** For tests and tools that inspect the internals of a node. */
  readonly inspector?: NodeInspector;
}

/**
 * One Ottla node: a controller, a broker, or both, in this process. Several may live side by side with different data directories and
 * ports.
 *
 * ```ts
 * await using node = await Node.start({ config: { "data.dir": "./data", "grpc.listeners": "127.0.0.1:0" } });
 * const ottla = new Ottla({ bootstrap: node.bootstrap });
 * ```
 */
export class Node implements AsyncDisposable {
  readonly nodeId: number;
  readonly dataDirectory: string;
  /** Resolves when the node has stopped: with null after `close`, otherwise with the error that stopped it. Never rejects. */
  readonly closed: Promise<Error | null>;
  /**
   * Resolves when the node has failed. It then stops by itself, which a broken disk may delay. Never rejects, and stays pending if the node
   * does not fail.
   */
  readonly failed: Promise<Error>;
  readonly clusterId: string;
  /** The node's components: listeners, controller and broker. */
  readonly #components: NodeComponents;
  /** Releases the data directory, and closes the network unless the caller has supplied the host. */
  readonly #release: () => Promise<void>;
  readonly #logger: Logger;
  readonly #shutdownTimeoutMs: number;
  #closing: Promise<void> | undefined;
  #settleClosed: (error: Error | null) => void = () => {};
  #settleFailed: (error: Error) => void = () => {};

  private constructor(
    { config }: LoadedConfig,
    directory: DataDirectory,
    components: NodeComponents,
    release: () => Promise<void>,
    logger: Logger,
  ) {
    this.nodeId = config.nodeId;
    const { path, clusterId } = directory;
    assert(clusterId !== null, `node ${config.nodeId} has started, but its data directory belongs to no cluster`);
    this.dataDirectory = path;
    this.clusterId = clusterId;
    this.#components = components;
    this.#release = release;
    this.#logger = logger;
    this.#shutdownTimeoutMs = config.shutdownTimeoutMs;
    this.closed = new Promise((settle) => (this.#settleClosed = settle));
    this.failed = new Promise((settle) => (this.#settleFailed = settle));
  }

  /** Resolves once the node serves: it is registered, its partitions are open and its listeners answer.
   * @throws ConfigError listing every wrong setting
   * @throws Error naming the problem and the setting that resolves it: data directory, port, damaged files */
  static async start(options: NodeOptions = {}): Promise<Node> {
    const configured = options.loaded ?? loadSettings(options.config ?? {});
    const host = options.host ?? nodeHost();
    const loaded = withMemoryPlan(configured, host.memory?.limitBytes);
    const { config } = loaded;
    const logLevel = new LogLevel(options.logger ?? defaultLogger(config), config.logLevel);
    const { logger } = logLevel;
    for (const warning of loaded.warnings) logger.warn({}, warning);
    if (options.host === undefined) await warnOfExposedSecrets(loaded, logger);
    // Any part raises `fatal` to report an error that must stop the node. An abort of the start is reported in the same way.
    const fatal = new FatalSignal();
    options.signal?.throwIfAborted();
    const onAbort = (): void => fatal.raise(reasonOf(options.signal));
    options.signal?.addEventListener("abort", onAbort, { once: true });
    const directory = await DataDirectory.open(host.disk, resolve(config.dataDir), config.nodeId, logger).catch((error: unknown) => {
      options.signal?.removeEventListener("abort", onAbort);
      throw error;
    });
    const release = async (): Promise<void> => {
      if (!options.host) await host.network.close();
      await directory[Symbol.asyncDispose]();
    };
    const processId = uuidFromBytes(host.random.uuid());
    let components: NodeComponents;
    try {
      if (options.host === undefined) await restrictDataDirectory(host.disk, directory.path, logger);
      await rejectOpenStart(host.disk, directory.path, loaded);
      checkPrincipalRules(loaded);
      components = await NodeComponents.start({ host, loaded, logger, logLevel, fatal, directory, processId }, options.inspector ?? {});
    } catch (error) {
      await release();
      throw directory.explain(error);
    } finally {
      options.signal?.removeEventListener("abort", onAbort);
    }
    const node = new Node(loaded, directory, components, release, logger);
    fatal.onRaise((error) => {
      logger.error({ err: error }, `Node ${config.nodeId} is shutting down after an error: ${error.message}`);
      node.#settleFailed(error);
      void node.#stop(error);
    });
    logger.info(
      { clusterId: node.clusterId, bootstrap: node.bootstrap, kafka: node.kafkaBootstrap, dataDir: node.dataDirectory },
      `Node ${config.nodeId} is ready${node.bootstrap.length === 0 ? "" : `, for clients at ${node.bootstrap.join(", ")}`}`,
    );
    return node;
  }

  /** For `new Ottla({ bootstrap })`, such as `["127.0.0.1:9093"]`; empty for a node that is not a broker. */
  get bootstrap(): string[] {
    return this.#components.clients.bootstrap;
  }

  /** For Kafka's clients (`bootstrap.servers`), such as `["127.0.0.1:9092"]`; empty for a node that is not a broker. */
  get kafkaBootstrap(): string[] {
    return this.#components.kafka.bootstrap;
  }

  /** The address of `/healthz`, `/readyz` and `/metrics`; null without an HTTP listener. */
  get httpAddress(): Address | null {
    return this.#components.httpAddress;
  }

  /** The URL of the schema registry, such as `http://127.0.0.1:9094/registry`; null if this node does not serve it. */
  get schemaRegistry(): string | null {
    return this.#components.schemaRegistry;
  }

  get health(): Health {
    return this.#components.health();
  }

  /** The current values of the node's metrics. */
  samples(): Metric[] {
    return this.#components.samples();
  }

  /**
   * Shuts the node down gracefully: it accepts no new requests, answers those in flight within `shutdown.timeout.ms`, and closes
   * the logs cleanly. Idempotent.
   */
  close(): Promise<void> {
    return this.#stop(null);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** @param error the failure that stops the node at once; null for a graceful shutdown */
  #stop(error: Error | null): Promise<void> {
    this.#closing ??= (async () => {
      try {
        await (error === null ? this.#components.close(this.#shutdownTimeoutMs) : this.#components.abandon(error));
      } catch (cause) {
        // The error that ended the node matters more than an error of its shutdown.
        if (error === null) throw cause;
        this.#logger.error({ err: cause }, "Cannot stop all parts of the node");
      } finally {
        await this.#release();
        this.#settleClosed(error);
      }
    })();
    return this.#closing;
  }
}

/** Warns of passwords and private keys that every user of this machine may read. */
async function warnOfExposedSecrets({ secretFiles }: LoadedConfig, logger: Logger): Promise<void> {
  for (const { path, newOwner } of await exposedFiles(secretFiles)) {
    const file = shellQuote(path);
    const command = newOwner === null ? `chmod 600 ${file}` : `sudo chown ${newOwner} ${file} && sudo chmod 600 ${file}`;
    logger.warn({ path }, `Every user of this machine may read ${path}, which contains a password or private key; fix it with: ${command}`);
  }
}

function reasonOf(signal: AbortSignal | undefined): Error {
  return signal?.reason instanceof Error ? signal.reason : new Error("The start was aborted", { cause: signal?.reason });
}

/** By default an embedded node logs to standard error, and only warnings and errors. */
function defaultLogger(config: NodeConfig): Logger {
  const stderr = destination(2);
  // JSON leaves some characters as they are that a terminal interprets, such as U+009B.
  const write = (line: string): void => void stderr.write(`${escapeControlCharacters(line.trimEnd())}\n`);
  return pino({ level: "warn", base: { nodeId: config.nodeId } }, { write });
}

/** @throws ConfigError listing every problem */
function loadSettings(settings: Settings): LoadedConfig {
  return loadNodeConfig({ flags: Object.fromEntries(Object.entries(settings).map(([name, value]) => [name, String(value)])) });
}
