import type { Ottla, PartitionDescription, SecurityOptions } from "@ottla/client";
import { type ClusterView, fetchClusterView, summarizeCluster, verdictLine } from "@ottla/client/internal";
import { authorizationOf, type HttpPage, fetchHttpPage } from "../http-page.ts";
import { tlsOptions } from "../open-socket.ts";
import { counted } from "../output/size.ts";
import type { NodePlan } from "./plan.ts";

/** The status of a node, as the cluster and the node itself report it; null where they did not answer. */
export interface NodeStatus {
  readonly role: string | null;
  readonly state: string | null;
  /** The number of partitions that the node leads. */
  readonly leads: number | null;
  /** How many of the node's `replicas` are in sync. */
  readonly inSync: number | null;
  readonly replicas: number | null;
  readonly recordsPerSecond: number | null;
  readonly bytesPerSecond: number | null;
}

export interface ClusterStatus {
  /** The health in one line. */
  readonly health: string;
  readonly nodes: ReadonlyMap<number, NodeStatus>;
}

interface PolledNode extends Pick<NodePlan, "nodeId" | "http"> {
  /** Whether the node's settings turn on TLS for its HTTP listener. */
  readonly isHttps: boolean;
}

interface Counters {
  readonly atMs: number;
  readonly records: number;
  readonly bytes: number;
}

const timeoutMs = 2_000;

/** Polls the status that `ottla cluster start` displays: nodes and partitions from the cluster, record and byte counters from each node. */
export class StatusPoller {
  readonly #ottla: Ottla;
  readonly #plans: readonly PolledNode[];
  readonly #security: SecurityOptions;
  readonly #counters = new Map<number, Counters>();

  /** @param plans the nodes of the local cluster, each with the address of its HTTP listener
   * @param security the credentials for the metrics of the nodes */
  constructor(ottla: Ottla, plans: readonly PolledNode[], security: SecurityOptions) {
    this.#ottla = ottla;
    this.#plans = plans;
    this.#security = security;
  }

  async poll(): Promise<ClusterStatus> {
    const viewing = fetchClusterView(this.#ottla.admin(), { timeoutMs }).catch(() => null);
    const [state, ...rates] = await Promise.all([viewing, ...this.#plans.map((plan) => this.#rates(plan))]);
    const partitions = state?.topics.flatMap((topic) => topic.partitions);
    const nodes = new Map<number, NodeStatus>();
    for (const [at, { nodeId }] of this.#plans.entries()) {
      const node = state?.cluster.nodes.find((one) => one.nodeId === nodeId);
      const count = (pick: (partition: PartitionDescription) => boolean): number | null => partitions?.filter(pick).length ?? null;
      nodes.set(nodeId, {
        role: state && node ? roleOf(node, state.cluster.controllerId) : null,
        state: node ? (node.fenced ? "fenced" : node.demoted !== undefined ? "demoted" : node.draining ? "draining" : "live") : null,
        leads: count(({ leader }) => leader === nodeId),
        inSync: count(({ inSyncReplicas }) => inSyncReplicas.includes(nodeId)),
        replicas: count(({ replicas }) => replicas.includes(nodeId)),
        recordsPerSecond: rates[at]?.records ?? null,
        bytesPerSecond: rates[at]?.bytes ?? null,
      });
    }
    return {
      health: state ? healthLine(state) : "Unknown: the cluster does not answer; it has no majority, or it is still starting",
      nodes,
    };
  }

  /** The rates per second since the last poll; null at the first poll, after a restart, or if the node does not respond. */
  async #rates(node: PolledNode): Promise<{ records: number; bytes: number } | null> {
    const { nodeId } = node;
    const before = this.#counters.get(nodeId);
    const now = await this.#readCounters(node);
    if (now === null) {
      this.#counters.delete(nodeId);
      return null;
    }
    this.#counters.set(nodeId, now);
    // The counters begin at 0 again when a node restarts.
    if (!before || now.records < before.records) return null;
    const seconds = (now.atMs - before.atMs) / 1000;
    return { records: (now.records - before.records) / seconds, bytes: (now.bytes - before.bytes) / seconds };
  }

  /** Reads the totals of produced records and bytes from a node's metrics; null if that fails. */
  async #readCounters(node: PolledNode): Promise<Counters | null> {
    try {
      const { status, text } = await this.#metrics(node);
      if (status !== 200) return null;
      return {
        atMs: performance.now(),
        records: sum(text, "kafka_server_brokertopicmetrics_messagesin_total"),
        bytes: sum(text, "kafka_server_brokertopicmetrics_bytesin_total"),
      };
    } catch {
      return null;
    }
  }

  async #metrics({ http, isHttps }: PolledNode): Promise<HttpPage> {
    const requested = tlsOptions(this.#security, http);
    const tls = isHttps ? (requested ?? tlsOptions({ tls: true }, http)) : null;
    // Credentials that the user sends only over TLS stay off a plain connection, even if the node then withholds its metrics.
    const authorization = requested !== null && tls === null ? undefined : await authorizationOf(this.#security);
    return fetchHttpPage(http, "/metrics", { tls, authorization, signal: AbortSignal.timeout(timeoutMs) });
  }
}

/** Adds up the samples of one metric, over all its labels, in a page in Prometheus's text format. */
function sum(text: string, name: string): number {
  return text
    .split("\n")
    .filter((line) => line.startsWith(`${name}{`) || line.startsWith(`${name} `))
    .reduce((total, line) => total + Number(line.slice(line.lastIndexOf(" ") + 1)), 0);
}

function roleOf(node: { nodeId: number; voter: boolean; broker: boolean }, controllerId: number): string {
  const controller = node.voter ? [node.nodeId === controllerId ? "controller (leads)" : "controller"] : [];
  return [...controller, ...(node.broker ? ["broker"] : [])].join(", ");
}

function healthLine(view: ClusterView): string {
  const summary = summarizeCluster(view, Date.now());
  const hint = summary.verdict === "needs-attention" ? ": see ottla cluster status" : "";
  return `${verdictLine(summary)}${hint} (${counted(summary.topics, "topic")}, ${counted(summary.partitions, "partition")})`;
}
