import { addresses, voters } from "../addresses.ts";
import { bool, int, list, long, string } from "../setting-types.ts";
import { InvalidValue } from "../setting.ts";

function checkRoles(items: readonly string[]): void {
  const unknown = items.find((item) => item !== "controller" && item !== "broker");
  if (unknown !== undefined) throw new InvalidValue(`has the role "${unknown}"; the roles are controller and broker`);
  if (items.length === 0) throw new InvalidValue("must be controller, broker, or both with a comma between them");
  const repeated = items.find((item, at) => items.indexOf(item) < at);
  if (repeated !== undefined) throw new InvalidValue(`names the role ${repeated} twice`);
}

/** The settings for the identity and roles of a node in its cluster, and for heartbeats and timeouts between nodes. */
export const clusterSettings = {
  processRoles: list({
    default: [],
    defaultText: "controller,broker; broker for a node that is not among controller.quorum.voters",
    allowed: "controller, broker, or both with a comma between them",
    check: checkRoles,
    doc: "The roles of this node. A controller manages the cluster metadata together with the other controllers; a broker stores partitions.",
  }),
  nodeId: int({
    default: 1,
    doc: "The id of this node in its cluster. It is written into the data directory at the first start; a node refuses to start with another node's directory.",
  }),
  controllerQuorumVoters: voters({
    default: [],
    defaultText: "only this node; empty if controller.quorum.bootstrap.servers is set",
    doc: "The initial controllers of the cluster, each with its node id and the host and port of its node listener. Give every node the same list. Once the cluster exists, the list is only used to find it; change the voters with ottla controller.",
  }),
  controllerQuorumBootstrapServers: addresses({
    default: [],
    // The listener names that may stand before `://`.
    names: ["NODE", "PLAINTEXT"],
    // These are addresses to connect to, not to listen on.
    use: "advertise",
    allowEmpty: true,
    doc: "For a node that joins an existing cluster: the node listener addresses at which it finds the cluster. Listing some of the controllers is enough.",
  }),
  dataDir: string({
    default: "./ottla-data",
    allowEmpty: false,
    doc: "The directory in which this node stores all its data. A relative path is resolved against the working directory.",
  }),
  nodeMemoryBytes: long({
    default: -1,
    min: -1,
    except: 0,
    minMeans: "automatic: the limit of the container, or else the memory of the machine",
    doc: "The memory that this node's process may use, in bytes. Below 4 GiB the node makes its buffers and caches smaller, unless they are set explicitly. Set it if the node shares its machine or container with other programs.",
  }),

  controllerHeartbeatIntervalMs: long({
    default: 250,
    min: 10,
    max: 60_000,
    doc: "Time between two heartbeats of the controller leader to the other voters, in milliseconds.",
  }),
  controllerElectionTimeoutMs: long({
    default: 1000,
    min: 50,
    max: 600_000,
    doc: "A voter starts an election when it has not heard from a leader for a random time between this value and twice this value, in milliseconds. On slow disks an election gets more time. At least twice controller.heartbeat.interval.ms.",
  }),
  controllerLogCheckpointRecords: int({
    default: 10_000,
    min: 1,
    doc: "The number of records between two checkpoints of the controller's state.",
  }),
  brokerHeartbeatIntervalMs: long({
    default: 500,
    min: 10,
    max: 60_000,
    doc: "Time between two heartbeats of a broker to the controller leader, in milliseconds.",
  }),
  brokerSessionTimeoutMs: long({
    default: 2500,
    min: 50,
    max: 600_000,
    doc: "A broker is fenced when it has sent no heartbeat for this time, in milliseconds. At least twice broker.heartbeat.interval.ms.",
  }),
  autoBalanceEnable: bool({
    default: true,
    doc: "Whether a broker that joins the cluster for the first time gets its share of the existing partitions, and replicas move away from a disk that is running out, as with `ottla cluster balance`. Set it on the controllers.",
  }),
} as const;
