import type { Clock, Codecs, Logger, Random } from "@ottla/host";
import type { LogDirectory } from "@ottla/log";
import type { ClusterImage } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import type { LoadedConfig, NodeConfig } from "@ottla/settings";
import type { Access } from "../access/access.ts";
import type { AskBroker } from "../ask-broker.ts";
import type { Authentication } from "../authentication/authentication.ts";
import type { Budget } from "../budget.ts";
import type { LogLevel } from "../log-level.ts";
import type { LostBrokers } from "../membership/lost-brokers.ts";
import type { ControllerLink } from "../membership/link.ts";
import type { LagSampler } from "../metrics/lag-sampler.ts";
import type { Partitions } from "../partition/partitions.ts";
import type { Timeouts } from "../timeouts.ts";
import type { ChangeReporter } from "./audit/change-reporter.ts";
import type { MemberConnections } from "./groups/member-connections.ts";
import type { MemberHeartbeats } from "./groups/member-heartbeats.ts";
import type { ProducerIds } from "./transactions/producer-ids.ts";
import type { BatchPreparation } from "./records/batch-preparation.ts";
import type { MarkerWriter } from "../transactions/marker-writer.ts";
import type { RetentionHolds } from "../share-groups/retention/retention-holds.ts";
import type { ShareGroups } from "../share-groups/share-groups.ts";
import type { TransactionStarts } from "./transactions/transaction-starts.ts";
import type { RequestContext } from "./context.ts";

/** The named components of the broker. An operation lists in this way what it uses, so that the compiler keeps it from using more. */
export type Components<Name extends keyof BrokerComponents> = Pick<BrokerComponents, Name>;

/** The components that exist before the client connections do, which add their memory budgets. */
export type ComponentsWithoutBudgets = Omit<BrokerComponents, "answerBytes" | "smallFetchBytes">;

/** All components of the broker that operations (the protocol-independent request handlers) can ask for. */
export interface BrokerComponents {
  readonly nodeId: number;
  readonly config: NodeConfig;
  /** The configuration with the source of each value, for describing the settings. */
  readonly loaded: LoadedConfig;
  readonly clock: Clock;
  readonly random: Random;
  readonly codecs: Codecs;
  readonly logger: Logger;
  readonly logLevel: LogLevel;
  /** Cheap, coarse timers for the timeouts of requests. */
  readonly timeouts: Timeouts;
  /** This broker's copy of the cluster metadata. */
  readonly image: ClusterImage;
  readonly directory: LogDirectory;
  /** Reads the free and the total space of the file system that stores the logs. If the disk hangs, gives the last known values. */
  readonly diskSpace: () => Promise<{ freeBytes: number; totalBytes: number }>;
  /** How long the broker has been waiting for the disk of the logs. */
  readonly diskWaitMs: () => number;
  /** The earliest expiry of the node's certificates, in milliseconds since the Unix epoch; null without certificates. */
  readonly certificateEndsMs: () => number | null;
  /** The limits of the node that need an operator's attention. */
  readonly nearLimits: () => pb.NearLimit[];
  readonly partitions: Partitions;
  /** This broker's session with the controller leader. */
  readonly controllerLink: ControllerLink;
  /** The brokers that have just died, so that metadata requests can wait for the new leaders. */
  readonly lostBrokers: LostBrokers;
  readonly producerIds: ProducerIds;
  /** Checks the records of compressed batches, and recompresses batches for their topic's compression.type. */
  readonly batchPreparation: BatchPreparation;
  /** Batches the heartbeats of group members into one command to the controllers. */
  readonly heartbeats: MemberHeartbeats;
  readonly shareGroups: ShareGroups;
  readonly retentionHolds: RetentionHolds;
  readonly lagSampler: LagSampler;
  /** Sends requests to other brokers with this broker's own identity, which has all rights. */
  readonly askBroker: AskBroker;
  /** Sends requests to other brokers with the identity of a client, which this broker has authenticated. */
  readonly askBrokerAs: (client: RequestContext) => AskBroker;
  /** Verifies with the controllers that a transaction is open, before its first batch in a partition is appended (KIP-890). */
  readonly transactionStarts: TransactionStarts;
  /** Ends the sessions of group members whose connection has broken, if they have asked for that. */
  readonly memberConnections: MemberConnections;
  /** Writes the commit and abort markers of transactions. */
  readonly markers: MarkerWriter;
  /** Checks the identity of clients. */
  readonly authentication: Authentication;
  /** Decides what clients may do. */
  readonly access: Access;
  readonly changeReporter: ChangeReporter;
  /** The memory budget for responses whose records were read from the log and not yet sent. */
  readonly answerBytes: Budget;
  /** The memory for fetches of a few records while `answerBytes` is used up, so that they do not wait behind large fetches. */
  readonly smallFetchBytes: Budget;
}
