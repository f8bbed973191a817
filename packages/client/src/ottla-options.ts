import type { Host, Logger, SocketFactory } from "@ottla/runtime";
import type { OpenTelemetryApi } from "./telemetry/api.ts";
import type { SchemaRegistryOptions } from "./topic/topic-codec.ts";
import type { SecurityOptions } from "./transport/security.ts";
import type { Protocol } from "./transport/transport.ts";

export interface OttlaOptions extends SecurityOptions {
  /**
   * Addresses of some brokers, as `host:port`. Name two or three, so that one may be down; the client finds all others through them, and
   * returns to them when no broker that it knows answers.
   */
  readonly bootstrap: string | readonly string[];
  /** What the brokers speak: `grpc` is Ottla's own protocol, `kafka` works with any Kafka. By default the client detects it. */
  readonly protocol?: Protocol | undefined;
  /** The name of this program in logs and metrics of the brokers. `ottla-client` by default. */
  readonly clientId?: string;
  /** Opens the connections, as through a proxy or with any of Node.js's TLS options. Needs `protocol: "kafka"`, and replaces `tls`. */
  readonly socketFactory?: SocketFactory | undefined;
  /** Clock, network and other services of the machine; tests pass their own. */
  readonly host?: Host;
  /** A pino logger, or any object with its methods. By default only errors are reported, as process warnings; `false` disables logging. */
  readonly logger?: Logger | false;
  /** The timeout of one call, with all its retries. 30 000 ms by default. */
  readonly requestTimeoutMs?: number;
  /**
   * The longest time between two refreshes of the metadata, after which new partitions are noticed. A change of leaders is noticed at once,
   * by the error of the former leader. 60 000 ms by default.
   */
  readonly metadataMaxAgeMs?: number;
  /**
   * Turns on spans, metrics and trace headers: pass the module from `import * as opentelemetry from "@opentelemetry/api"`. Start the SDK
   * before creating the client, or metrics are not recorded.
   */
  readonly opentelemetry?: OpenTelemetryApi | undefined;
  /** The schema registry for the codecs of `@ottla/schemas`: a URL, which may contain `user:password@`, or an object with `url`. */
  readonly schemaRegistry?: string | SchemaRegistryOptions | undefined;
}

/** The options of a client that looks its brokers up, as in a service registry. */
export interface DiscoveryOptions extends Omit<OttlaOptions, "bootstrap"> {
  /** Called before the first connection, and again while no broker can be reached. */
  readonly bootstrap: () => readonly string[] | Promise<readonly string[]>;
}
