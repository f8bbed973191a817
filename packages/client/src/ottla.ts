import { type Address, errorLogger, nodeRuntime, type Runtime, silentLogger } from "@ottla/runtime";
import { formatAddress, isLoopback } from "@ottla/protocol";
import { Admin } from "./admin/admin.ts";
import type { SetupClient } from "./admin/setup/planning.ts";
import { ensureDeadLetterTopic } from "./admin/topics/ensure-topic.ts";
import { guardAgainstOutage, type OutageGuardOptions } from "./admin/cluster/outage-guard.ts";
import { callLimits, type CallOptions } from "./admin/call-options.ts";
import { CallbackScope } from "./callback-scope.ts";
import type { ClientContext } from "./client-context.ts";
import { parseBootstrap } from "./connection/address.ts";
import { Cluster } from "./connection/cluster.ts";
import { canDetectProtocol } from "./connection/own-network.ts";
import type { DiscoveryOptions, OttlaOptions } from "./ottla-options.ts";
import { clientVersion } from "./same-version.ts";
import { Shutdown } from "./shutdown.ts";
import { TopicCodecs } from "./topic/topic-codecs.ts";
import { parseSecurity, securityOptionNames } from "./transport/security.ts";
import type { Protocol } from "./transport/transport.ts";
import type { Assignable, RecordOf } from "./consumer/api.ts";
import type { ConsumerOptions, GroupConsumerOptions } from "./consumer/options.ts";
import { Consumer } from "./consumer/consumer.ts";
import { ClosedError, OptionError } from "./errors.ts";
import { enumOption, rejectUnknownOptions, describeValue, wholeNumberOption } from "./options.ts";
import type { ProducerOptions } from "./producer/api.ts";
import { Producer } from "./producer/producer.ts";
import { listSchedules } from "./schedule/list-schedules.ts";
import type { ScheduleOptions } from "./schedule/options.ts";
import { Schedule } from "./schedule/schedule.ts";
import type { ShareConsumerOptions } from "./share/options.ts";
import { ShareConsumer } from "./share/share-consumer.ts";
import { StandIn } from "./share/stand-in.ts";
import { Telemetry } from "./telemetry/telemetry.ts";
import type { Codec } from "./topic/codec.ts";
import { parseSchemaRegistry } from "./topic/registry-options.ts";
import type { CodecContext, CodecStep, TopicCodec } from "./topic/topic-codec.ts";
import type { Topic } from "./topic/topic.ts";

/**
 * A client of one cluster, from which producers, consumers, schedules and admins are created. It connects when it is first used.
 *
 * Calls are retried while brokers fail, move or restart. They reject only when their timeout expires, or when a retry cannot help.
 * Addresses of another cluster, and of listeners that are not for clients, are refused with an error that names them.
 *
 * ```ts
 * await using ottla = new Ottla({ bootstrap: "localhost:9093" });
 * ```
 * @throws OptionError (the constructor) naming option, value and range
 */
export class Ottla implements AsyncDisposable {
  readonly #host: Runtime;
  readonly #ownsHost: boolean;
  readonly #cluster: Cluster;
  readonly #forSetup: SetupClient;
  readonly #client: ClientContext;
  /** Consumers and schedules, which close first because their callbacks may use the producers. */
  readonly #consumers = new Set<AsyncDisposable>();
  readonly #transactionalProducers = new Set<AsyncDisposable>();
  readonly #producers = new Set<AsyncDisposable>();
  #acceptsConsumers = true;
  /** Stays true while `close` waits for callbacks. */
  #isOpen = true;
  #closed: Promise<void> | null = null;

  constructor(options: OttlaOptions | DiscoveryOptions) {
    rejectUnknownOptions("the client", options, [
      "bootstrap",
      "protocol",
      "clientId",
      "socketFactory",
      "host",
      "logger",
      "requestTimeoutMs",
      "metadataMaxAgeMs",
      "opentelemetry",
      "schemaRegistry",
      ...securityOptionNames,
    ]);
    const { clientId = "ottla-client", bootstrap: addresses, socketFactory } = options;
    // gRPC carries the id in an HTTP header.
    const [validId, idRule] =
      options.protocol === "kafka"
        ? [/^.{0,1000}$/, "one line of at most 1000 characters"]
        : [/^[\x21-\x7e]{1,200}$/, "1 to 200 visible ASCII characters"];
    if (typeof clientId !== "string" || !validId.test(clientId))
      throw new OptionError("clientId", `Cannot use clientId: ${describeValue(clientId)}: it must be ${idRule}`);
    const named = options.protocol === undefined ? null : enumOption<Protocol>("protocol", options.protocol, "grpc", ["grpc", "kafka"]);
    const bootstrap = typeof addresses === "function" ? [] : parseBootstrap(addresses, named);
    checkOwnConnections(options);
    const protocol = named ?? (options.host === undefined || canDetectProtocol(options.host.network) ? null : "grpc");
    const requestTimeoutMs = wholeNumberOption("requestTimeoutMs", options.requestTimeoutMs, 30_000, {
      min: 100,
      max: 3_600_000,
      unit: "ms",
    });
    const metadataMaxAgeMs = wholeNumberOption("metadataMaxAgeMs", options.metadataMaxAgeMs, 60_000, {
      min: 100,
      max: 86_400_000,
      unit: "ms",
    });
    const security = parseSecurity(options);
    const schemaRegistry = options.schemaRegistry === undefined ? undefined : parseSchemaRegistry(options.schemaRegistry, options.tls);
    const kafkaOptions = (["saslMechanism", "saslExtensions"] as const).filter((option) => options[option] !== undefined);
    if (named === "grpc" && kafkaOptions[0] !== undefined)
      throw new OptionError(kafkaOptions[0], `Cannot use ${kafkaOptions[0]} with protocol: "grpc", which does not use SASL`);
    if (named === "kafka" && options.host !== undefined && options.host.network.dialFramed === undefined)
      throw new OptionError("protocol", 'Cannot use protocol: "kafka" with this host: its network has no method dialFramed');
    const logger = options.logger === false ? silentLogger : (options.logger ?? errorLogger);
    const usesScram = named === "kafka" && security.sasl?.mechanisms[0]?.startsWith("SCRAM") === true;
    const sendsCredentialsUnencrypted = security.identityLabel !== null && security.tls === null && !usesScram && !socketFactory;
    const warnIfUnencrypted = (list: readonly Address[]): readonly Address[] => {
      const remote = sendsCredentialsUnencrypted ? list.find(({ host }) => !isLoopback(host)) : undefined;
      if (remote !== undefined)
        logger.warn(
          { broker: formatAddress(remote) },
          "the credentials of this client are sent unencrypted, so anyone on the network path can read them: use the option tls",
        );
      return list;
    };
    warnIfUnencrypted(bootstrap);
    const lookUpBootstrap =
      typeof addresses === "function" ? async () => warnIfUnencrypted(parseBootstrap(await addresses(), named)) : null;
    this.#ownsHost = options.host === undefined;
    this.#host = options.host ?? nodeRuntime({ socketFactory });
    this.#cluster = new Cluster({
      host: this.#host,
      logger,
      bootstrap,
      lookUpBootstrap,
      protocol,
      kafkaOptions,
      clientId,
      security,
      requestTimeoutMs,
      metadataMaxAgeMs,
    });
    this.#forSetup = { user: options.user, schemaRegistry };
    this.#client = {
      version: clientVersion,
      cluster: this.#cluster,
      topicCodecs: new TopicCodecs(this.#host, logger, schemaRegistry),
      callbacks: new CallbackScope(this.#host.clock, logger),
      shutdown: new Shutdown(this.#cluster),
      ensureDeadLetterTopic: (name, signal) => ensureDeadLetterTopic(this.#cluster, name, signal),
      telemetry: options.opentelemetry === undefined ? null : new Telemetry(options.opentelemetry, this.#host.clock, clientId),
      threadOptions: this.#ownsHost ? cloneForWorkerThread(options) : "own-host",
    };
  }

  /** Resolves once a broker has answered. Calling it is optional: it lets a program notice at its start that no broker can be reached.
   * @param options `timeoutMs`: `requestTimeoutMs` by default
   * @throws ProtocolError naming each address and why it cannot be reached */
  async connect(options: CallOptions = {}): Promise<void> {
    this.#checkOpen("connect");
    await this.#cluster.connect(callLimits(options));
  }

  /** For `@ottla/kafkajs` and `@ottla/sql`.
   * @internal */
  get context(): ClientContext {
    return this.#client;
  }

  /**
   * Runs `work`, which must only read, and makes its calls fail quickly while the controllers are down. See {@link guardAgainstOutage}.
   * @internal
   */
  guardAgainstOutage<T>(options: OutageGuardOptions, work: () => Promise<T>): Promise<T> {
    return guardAgainstOutage(this.#cluster, this.admin(), options, work);
  }

  /** The protocol that this client speaks, whether it was named or detected.
   * @internal */
  protocol(): Promise<Protocol> {
    return this.#cluster.protocol();
  }

  /** The result of the codec's `forTopic` that this client's producers and consumers use too; null if it has no such method.
   * @internal */
  topicCodec<T, Input>(codec: Codec<T, Input>, topic: string, part: CodecContext["part"]): TopicCodec<T, Input> | null {
    return this.#client.topicCodecs.bind(codec, topic, part);
  }

  /** Keeps this client from auto-creating the topic, so that sends to it fail once it is deleted.
   * @internal */
  neverAutoCreate(topic: string): void {
    this.#cluster.metadata.neverCreated.add(topic);
  }

  /** Runs a step of a codec, with backoff and logging while its errors are retriable.
   * @throws the first other error; the reason of the signal
   * @internal */
  runCodecStep<R>(step: CodecStep<R>, topic: string, signal: AbortSignal): Promise<R> {
    return this.#client.topicCodecs.run(step, topic, signal);
  }

  producer(options: ProducerOptions = {}): Producer {
    this.#checkOpen("create a producer");
    const open = options.transactionalId === undefined ? this.#producers : this.#transactionalProducers;
    return addTo(open, new Producer(this.#client, options, (producer) => open.delete(producer)));
  }

  /** Creates a consumer that shares the partitions of `topics` with the other members of its group. */
  consumer<const T extends string | Topic<unknown, unknown> = string>(options: GroupConsumerOptions<T>): Consumer<RecordOf<T>>;
  /** Creates a consumer that shares the records of `topics` with the other members of a share group: each record goes to one member. */
  consumer<const T extends string | Topic<unknown, unknown> = string>(options: ShareConsumerOptions<T>): ShareConsumer<RecordOf<T>>;
  /** Creates a consumer that reads all partitions in `assign`. */
  consumer<const A extends Assignable>(options: ConsumerOptions<A>): Consumer<RecordOf<A>>;
  consumer(
    options:
      | ConsumerOptions
      | GroupConsumerOptions<string | Topic<unknown, unknown>>
      | ShareConsumerOptions<string | Topic<unknown, unknown>>,
  ): Consumer<unknown> | ShareConsumer {
    if (!this.#acceptsConsumers) throw new ClosedError("create a consumer", "this client");
    const open = this.#consumers;
    if ("shareGroup" in options) return addTo(open, new ShareConsumer(this.#client, options, (consumer) => open.delete(consumer)));
    // A consumer that has finished reading is forgotten like a closed one, until the program uses it again.
    const onRestart = (consumer: Consumer<unknown>): boolean => {
      if (this.#acceptsConsumers) open.add(consumer);
      return this.#acceptsConsumers;
    };
    return addTo(open, new Consumer<unknown>(this.#client, options, (consumer) => open.delete(consumer), onRestart));
  }

  /** Creates a schedule, which any number of processes may run. Each of its ticks sends its records exactly once.
   * @throws OptionError */
  schedule(options: ScheduleOptions): Schedule {
    if (!this.#acceptsConsumers) throw new ClosedError("create a schedule", "this client");
    const open = this.#consumers;
    return addTo(open, new Schedule(this.#client, options, (schedule) => open.delete(schedule)));
  }

  admin(): Admin {
    this.#checkOpen("create an admin");
    return new Admin(this.#cluster, (topics, options) => listSchedules(this.#client, topics, options), this.#forSetup);
  }

  /** For the thread that acts for a share consumer while the consumer's event loop is blocked.
   * @internal */
  standIn(started: SharedArrayBuffer): StandIn {
    return new StandIn(this.#cluster, started);
  }

  /**
   * Closes the consumers and schedules, which finish their running callbacks and commit; then the producers, which flush; then the
   * connections. Callbacks can use the client and its producers until they have finished. The client waits for running jobs however long
   * they take, for a tick up to its `timeoutMs`, and for other callbacks up to 30 s. The flush ends early once no broker has responded for
   * 20 s. A process does not exit while it has an open client.
   *
   * If one of those callbacks awaits `close`, it resolves immediately, and the client closes when the callback has finished.
   */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#client.callbacks.waitUnlessAwaitedByCallback(this.#closed);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    this.#client.shutdown.begin();
    if (this.#consumers.size > 0) await closeAll(this.#consumers);
    this.#acceptsConsumers = false;
    // Those that callbacks have created meanwhile.
    if (this.#consumers.size > 0) await closeAll(this.#consumers);
    // The callback of an open transaction may use other producers.
    if (this.#transactionalProducers.size > 0) await closeAll(this.#transactionalProducers);
    this.#isOpen = false;
    await Promise.all([closeAll(this.#transactionalProducers), closeAll(this.#producers)]);
    this.#cluster.close();
    if (this.#ownsHost) await this.#host.network.close();
  }

  #checkOpen(action: string): void {
    if (!this.#isOpen) throw new ClosedError(action, "this client");
  }
}

/** @throws OptionError */
function checkOwnConnections(options: Omit<OttlaOptions, "bootstrap">): void {
  for (const name of ["socketFactory", "saslProvider"] as const)
    if (options[name] !== undefined && options.protocol !== "kafka")
      throw new OptionError(name, `Cannot use ${name} without protocol: "kafka"`);
  const { socketFactory } = options;
  if (socketFactory === undefined) return;
  if (typeof socketFactory !== "function")
    throw new OptionError("socketFactory", `Cannot use socketFactory: ${describeValue(socketFactory)}: it must be a function`);
  for (const name of ["tls", "host"] as const)
    if (options[name])
      throw new OptionError(name, `Cannot use ${name} with socketFactory, which opens and encrypts the connections itself`);
}

function addTo<T extends AsyncDisposable>(parts: Set<AsyncDisposable>, part: T): T {
  parts.add(part);
  return part;
}

async function closeAll(parts: Set<AsyncDisposable>): Promise<void> {
  const open = [...parts];
  parts.clear();
  await Promise.all(open.map((part) => (part instanceof ShareConsumer ? part.closeAndWait() : part[Symbol.asyncDispose]())));
}

/** The options for a client in another thread. They cannot be cloned if they contain functions, such as one that gets tokens. */
function cloneForWorkerThread({
  logger: _,
  opentelemetry: __,
  schemaRegistry: ___,
  bootstrap,
  ...options
}: OttlaOptions | DiscoveryOptions): OttlaOptions | "not-cloneable" {
  try {
    return typeof bootstrap === "function" ? "not-cloneable" : structuredClone({ ...options, bootstrap });
  } catch {
    return "not-cloneable";
  }
}
