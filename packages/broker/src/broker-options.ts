import type { Address, Attributes, Host, Logger, Session } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import type { LoadedConfig, NodeConfig } from "@ottla/settings";
import type { ReadTokenKeys } from "./authentication/token-keys.ts";
import type { KafkaAcceptor } from "./clients/kafka/kafka-acceptor.ts";
import type { LogLevel } from "./log-level.ts";

/** Everything that a broker gets from the node (the process) in which it runs. */
export interface BrokerOptions {
  /** The machine's clock, randomness, disk and network: real or simulated. */
  readonly host: Host;
  readonly config: NodeConfig;
  /** `config` together with the source of each value. */
  readonly loaded: LoadedConfig;
  readonly nodeId: number;
  /** The log directory: one directory per partition below it. */
  readonly directory: string;
  /** The version of Ottla that this node runs. */
  readonly version: string;
  readonly logger: Logger;
  /** The level of all loggers of the node, `logger` among them. */
  readonly logLevel: LogLevel;
  /** Called when the broker cannot continue: the process must exit. */
  onFatal(error: Error): void;
  /** Accepts the connections of Kafka clients. */
  readonly kafka: KafkaAcceptor;
  /** Reads the keys for verifying the signatures of users' tokens. */
  readonly readTokenKeys: ReadTokenKeys;
  /** The earliest expiry of the node's certificates, in milliseconds since the Unix epoch; null without certificates. */
  certificateEndsMs?(): number | null;
  /** The limits of the node that need an operator's attention. */
  nearLimits?(): pb.NearLimit[];
  /** The addresses under which clients reach this node. Called at registration. */
  endpoints(): pb.Endpoint[];
  /** The cluster to which the data directory belongs; null at the very first start. */
  readonly clusterId: string | null;
  /**
   * Opens a session with the controller in this process; null if the process has no controller. `attributes` are the key-value pairs with
   * which the dialling side says who it is.
   */
  readonly ownController: ((service: string, attributes: Attributes) => Promise<Session>) | null;
  /**
   * Says why the controller in this process has not caught up with the quorum. Returns null once it has, or if the process has no
   * controller.
   * @param index the entry of the controllers' log that this controller must have applied: one that was committed after this process
   *   started
   */
  whyControllerBehind?(index: number): string | null;
  /** Opens a session with the node at this address (its node.listeners). `nodeId` is the node expected there; null accepts any. */
  dialNode(
    address: Address,
    nodeId: number | null,
    service: string,
    attributes: Attributes,
    signal: AbortSignal,
    onProgress?: () => void,
  ): Promise<Session>;
}
