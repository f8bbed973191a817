import { messageOf } from "@ottla/host";
import { formatAddress } from "@ottla/protocol";
import { Command } from "commander";
import {
  type ClusterFlags,
  clusterOptions,
  type ClusterOptions,
  type CommandContext,
  requireGrpc,
  withClientUnchecked,
} from "../invocation.ts";
import { CHECK_SILENCE_MS } from "../open-socket.ts";
import { printItems } from "../output/show.ts";
import { unreachableBrokerAdvice, type AdvertisedBroker, type CheckedAddress, duplicateAdvice, bootstrapAdvice } from "./check-advice.ts";
import { checkInternalListener } from "./check-internal-listeners.ts";

/** No address has answered over gRPC by then, so the command only looks for a better message before it fails. */
const DETECTION_SILENCE_MS = 1_000;

interface Options extends ClusterFlags {
  allListeners: boolean;
}

/** The result for one entry of the --bootstrap list. */
interface CheckedEntry extends CheckedAddress {
  /** Null when the entry did not answer. */
  readonly clusterId: string | null;
}

export function clusterCheckCommand(context: CommandContext): Command {
  return new Command("check")
    .description(
      "connect to every address that the cluster advertises to clients, Kafka's clients included, and say which setting to change",
    )
    .option(
      "--all-listeners",
      "also check the listeners for other nodes and for health and metrics; use this on the machine of a node",
      false,
    )
    .addHelpText("after", "\nRun it where the clients run: an address that works on the node may not work there.")
    .action(async (options: Options) => {
      const cluster = clusterOptions(options, context);
      const checked = cluster.protocol === "kafka" ? [] : await checkAll(cluster, options.allListeners, context.signal);
      if (cluster.protocol !== "grpc" && checked.every(({ problem }) => problem !== null)) await rejectKafka(cluster);
      await printItems(context.terminal, cluster.json, checked, {
        columns: [{ title: "ADDRESS" }, { title: "WHAT" }, { title: "ANSWER" }, { title: "FIX" }],
        row: ({ address, what, problem, fix }) => [address, what, problem ?? "answers", fix ?? ""],
      });
      const bad = checked.filter(({ problem }) => problem !== null).length;
      if (bad > 0) throw new Error(`${bad} of ${checked.length} addresses do not answer as they should`);
    });
}

/** The advice of this command is about Ottla's settings, and would mislead for an address that speaks Kafka's protocol. */
async function rejectKafka(cluster: ClusterOptions): Promise<void> {
  await withClientUnchecked(cluster, async (ottla) => {
    const limits = { silenceMs: DETECTION_SILENCE_MS, signal: cluster.context.signal };
    const isKnown =
      cluster.protocol !== undefined ||
      (await ottla.connect(limits).then(
        () => true,
        () => false,
      ));
    if (isKnown) await requireGrpc(ottla, "ottla cluster check");
  });
}

async function checkAll(given: ClusterOptions, allListeners: boolean, signal: AbortSignal): Promise<CheckedAddress[]> {
  const { saslMechanism: _, ...security } = given.security;
  const cluster = { ...given, security, protocol: "grpc" as const };
  const entries = flagOtherClusters(await Promise.all(cluster.bootstrap.map((address) => checkEntry(cluster, address, signal))));
  const first = entries.find(({ problem }) => problem === null);
  if (first === undefined) return entries;
  // Unlike `withClient`, `withClientUnchecked` does not first test that a node can be reached.
  const advertised = await withClientUnchecked({ ...cluster, bootstrap: [first.address] }, async (ottla): Promise<AdvertisedBroker[]> => {
    const { nodes } = await ottla.admin().describeCluster({ silenceMs: CHECK_SILENCE_MS, signal });
    return nodes
      .filter(({ broker }) => broker)
      .map(({ fenced, nodeId, endpoints, ...clientAddress }) => ({
        nodeId,
        address: formatAddress(clientAddress),
        fenced,
        listeners: endpoints.map((endpoint) => ({ name: endpoint.listener, address: formatAddress(endpoint) })),
      }));
  });
  const brokers = await Promise.all(advertised.map((broker) => checkBroker(cluster, first.address, broker, advertised, signal)));
  const { checkKafka } = await import("./check-kafka.ts");
  const kafkaListeners = await checkKafka(advertised, first.address, cluster, signal);
  // With --all-listeners, also check the listeners for other nodes and for health and metrics. The result is null for a listener that is
  // not checked.
  const internal = advertised
    .filter(({ fenced }) => allListeners && !fenced)
    .flatMap(({ nodeId, listeners }) =>
      listeners.map((listener) => checkInternalListener(cluster, nodeId, listener, first.address, signal)),
    );
  return [...entries, ...brokers, ...kafkaListeners, ...(await Promise.all(internal)).filter((each) => each !== null)];
}

/** Flags bootstrap entries that belong to another cluster than the first one that answered. A client uses whichever entry answers first, so
 * with such a list it may reach either cluster. */
function flagOtherClusters(entries: readonly CheckedEntry[]): CheckedAddress[] {
  const first = entries.find(({ clusterId }) => clusterId !== null);
  return entries.map(({ clusterId, ...entry }) => {
    if (first === undefined || clusterId === null || clusterId === first.clusterId) return entry;
    const problem = `another cluster than ${first.address}, which belongs to ${first.clusterId}`;
    return { ...entry, problem, fix: "name the addresses of one cluster only in --bootstrap (OTTLA_BOOTSTRAP)" };
  });
}

/** Checks one bootstrap entry with a client of its own: a client that has several entries skips those that fail. */
async function checkEntry(cluster: ClusterOptions, address: string, signal: AbortSignal): Promise<CheckedEntry> {
  return await withClientUnchecked({ ...cluster, bootstrap: [address] }, async (ottla) => {
    try {
      const { clusterId } = await ottla.admin().describeCluster({ silenceMs: CHECK_SILENCE_MS, signal });
      return { clusterId, address, what: `bootstrap entry, cluster ${clusterId}`, problem: null, fix: null };
    } catch (error) {
      signal.throwIfAborted();
      return { clusterId: null, address, what: "bootstrap entry", problem: messageOf(error), fix: bootstrapAdvice(error) };
    }
  });
}

async function checkBroker(
  cluster: ClusterOptions,
  entry: string,
  broker: AdvertisedBroker,
  all: readonly AdvertisedBroker[],
  signal: AbortSignal,
): Promise<CheckedAddress> {
  const { nodeId, address } = broker;
  const what = `broker ${nodeId}${broker.fenced ? ", fenced" : ""}`;
  const duplicate = duplicateAdvice(broker, all);
  if (duplicate !== null) return { address, what, ...duplicate };
  if (broker.fenced) return { address, what, problem: "it is not running, or cut off from the controllers", fix: `start node ${nodeId}` };
  return await withClientUnchecked({ ...cluster, bootstrap: [entry] }, async (ottla) => {
    try {
      // The answer does not matter: this request makes the client connect to the broker at its advertised address.
      await ottla.admin().describeLogDirs({ nodes: [nodeId], silenceMs: CHECK_SILENCE_MS, signal });
      return { address, what, problem: null, fix: null };
    } catch (error) {
      signal.throwIfAborted();
      // An authorization error also proves that the broker is reachable.
      if (error instanceof Error && "error" in error && error.error === "CLUSTER_AUTHORIZATION_FAILED")
        return { address, what, problem: null, fix: null };
      return { address, what, problem: messageOf(error), fix: unreachableBrokerAdvice(broker, entry) };
    }
  });
}
