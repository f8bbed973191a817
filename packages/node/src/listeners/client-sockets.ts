import type { SocketGate } from "@ottla/host";
import { openSegmentFilesLimit } from "@ottla/log";
import type { BoundUsage } from "@ottla/metadata";
import { type LoadedConfig, scaledToMemory } from "@ottla/settings";

/** A quarter of the open files, up to this many, is for the controller, the journal, HTTP and other nodes. */
const MAX_RESERVED_FILES = 1024;
/** At about 32 kB each, the connections take up to a quarter of the memory. */
const SOCKETS_IN_FULL_PLAN = 32_000;
const LEAST_SOCKETS_IN_PLAN = 500;
/** Each protocol leaves this share to the other. So `ottla cluster status` still connects while a Kafka client leaks connections. */
const SHARE_LEFT_TO_OTHER = 1 / 8;
/** gRPC gets this share on top, out of the reserved files, so that a full listener still answers health checks and says why it refuses. */
const SPARE_SHARE = 1 / 32;
const MIN_SPARE_SOCKETS = 4;
const MAX_SPARE_SOCKETS = 64;

type Protocol = "Kafka" | "gRPC";

/**
 * Counts the TCP connections of Kafka and gRPC clients, and refuses those for which the process has no open files or no memory. The
 * listeners enforce max.connections themselves.
 */
export class ClientSockets {
  readonly #open: Record<Protocol, number> = { Kafka: 0, gRPC: 0 };
  readonly #maxConnections: number;
  /** How many connections both protocols may have together. */
  readonly #total: number;
  /** What sets the total, and how to raise it. */
  readonly #reason: string;
  readonly #onRefused: (peer: string, message: string) => void;

  /** @param openFilesLimit undefined if it is not known */
  constructor({ config, entries }: LoadedConfig, openFilesLimit: number | undefined, onRefused: (peer: string, message: string) => void) {
    const withinFiles =
      openFilesLimit === undefined
        ? Infinity
        : openFilesLimit -
          openSegmentFilesLimit(config.logOpenFilesMax, openFilesLimit) -
          Math.min(MAX_RESERVED_FILES, Math.ceil(openFilesLimit / 4));
    const followsMemory = entries.get("max.connections")?.source === "default";
    const withinMemory = followsMemory ? scaledToMemory(config, SOCKETS_IN_FULL_PLAN, LEAST_SOCKETS_IN_PLAN) : Infinity;
    this.#maxConnections = config.maxConnections;
    this.#total = Math.min(withinFiles, withinMemory);
    this.#reason =
      withinFiles <= withinMemory
        ? `this process may open only ${openFilesLimit} files; close some connections, or raise ulimit -n`
        : "this node has no memory for more; close some connections, give it more memory, or set max.connections";
    this.#onRefused = onRefused;
  }

  gateFor(protocol: Protocol): SocketGate {
    const spare = protocol === "gRPC" ? Math.min(MAX_SPARE_SOCKETS, Math.max(MIN_SPARE_SOCKETS, Math.ceil(SPARE_SHARE * this.#total))) : 0;
    return {
      tryOpen: (peer) => {
        const limit = this.#limitOf(protocol);
        if (this.#open[protocol] >= limit) this.#onRefused(peer, `Refused ${protocol} client ${peer}: ${this.#whyFull(protocol)}`);
        if (this.#open[protocol] >= limit + spare) return false;
        this.#open[protocol]++;
        return true;
      },
      onClosed: () => void this.#open[protocol]--,
      whyOverfull: () => (this.#open[protocol] > this.#limitOf(protocol) ? this.#whyFull(protocol) : null),
    };
  }

  usages(): BoundUsage[] {
    return [
      { name: "kafka_connections", used: this.#open.Kafka, limit: Math.min(this.#maxConnections, this.#limitOf("Kafka")) },
      { name: "grpc_connections", used: this.#open.gRPC, limit: Math.min(this.#maxConnections, this.#limitOf("gRPC")) },
    ];
  }

  #limitOf(protocol: Protocol): number {
    if (this.#total === Infinity) return Infinity;
    const leftToOther = Math.ceil(SHARE_LEFT_TO_OTHER * this.#total);
    const ofOther = this.#open[protocol === "Kafka" ? "gRPC" : "Kafka"];
    // The spare connections of gRPC do not come out of Kafka's share.
    return Math.max(leftToOther, this.#total - Math.max(leftToOther, ofOther));
  }

  #whyFull(protocol: Protocol): string {
    return `${this.#limitOf(protocol)} connections of ${protocol} clients are open, which is the limit, because ${this.#reason}`;
  }
}
