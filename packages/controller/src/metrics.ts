import { gauge, type Metric } from "@ottla/host";
import type { Replica } from "./replica.ts";

/**
 * The metrics of the controller's state. Where Kafka has the same metric it has Kafka's name, so that dashboards for Kafka work. The first
 * argument is this controller's replica of the state. Its `proposer` queues commands and proposes their records to Raft while it leads.
 */
export function stateMetrics(
  { state, proposer, quorum, appliedIndex, damagedCheckpoints }: Replica,
  sessions: number,
  fencings: number,
): Metric[] {
  const brokers = [...state.brokers.values()];
  let offline = 0;
  for (const { partitions } of state.topics.all()) {
    // A partition is offline if its leader is fenced, or if it has none: `get(-1)` finds no broker.
    for (const { leader } of partitions) if (state.brokers.get(leader)?.fenced !== false) offline++;
  }
  // `after(0)` gives all cluster events that the state still keeps.
  const lastUncleanElection = [...state.events.after(0)].findLast(({ kind }) => kind === "unclean");
  let members = 0;
  for (const group of state.groups.all()) members += group.members.size;
  return [
    gauge("kafka_controller_kafkacontroller_activecontrollercount", "1 on the leading controller, else 0", proposer.leading ? 1 : 0),
    gauge(
      "kafka_controller_kafkacontroller_activebrokercount",
      "Brokers that are registered and not fenced",
      brokers.filter(({ fenced }) => !fenced).length,
    ),
    gauge(
      "kafka_controller_kafkacontroller_fencedbrokercount",
      "Brokers that are registered and fenced",
      brokers.filter(({ fenced }) => fenced).length,
    ),
    {
      type: "counter",
      name: "ottla_controller_fencings_total",
      help: "Brokers that this controller has fenced because they stopped sending heartbeats or disconnected",
      values: [{ labels: {}, value: fencings }],
    },
    gauge("kafka_controller_kafkacontroller_globaltopiccount", "Topics in the cluster", state.topics.count),
    gauge("kafka_controller_kafkacontroller_globalpartitioncount", "Partitions in the cluster", state.topics.partitionCount),
    gauge("kafka_controller_kafkacontroller_offlinepartitionscount", "Partitions without a live leader", offline),
    gauge(
      "kafka_controller_kafkacontroller_lastappliedrecordoffset",
      "Last entry of the controller's log that is applied here",
      appliedIndex,
    ),
    {
      type: "gauge",
      name: "ottla_controller_last_possible_loss_timestamp_seconds",
      help: "Unix time, in seconds, when a partition last got a leader that may lack acknowledged records",
      values: lastUncleanElection === undefined ? [] : [{ labels: {}, value: lastUncleanElection.timeMs / 1000 }],
    },
    gauge("ottla_controller_groups", "Groups with committed offsets", state.offsets.groupCount),
    gauge("ottla_controller_group_members", "Members of all groups", members),
    gauge("ottla_controller_committed_offsets", "Committed offsets of all groups", state.offsets.count),
    gauge("ottla_controller_sessions", "Sessions of brokers with this controller", sessions),
    gauge("ottla_controller_queued_commands", "Commands that wait to be decided", proposer.queued),
    gauge("ottla_controller_damaged_checkpoints", "Checkpoints that could not be used at the start of this process", damagedCheckpoints),
    gauge(
      "ottla_controller_last_scrub_timestamp_seconds",
      "When the controller last finished checking its log for damage; 0 if it never has",
      (quorum.files.lastScrubMs ?? 0) / 1000,
    ),
  ];
}
