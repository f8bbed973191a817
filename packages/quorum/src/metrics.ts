import { counter, gauge, type Metric } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import type { Link } from "./link.ts";
import type { QuorumStatus } from "./options.ts";

export interface RaftSamples {
  readonly nodeId: number;
  readonly status: QuorumStatus;
  readonly members: readonly pb.QuorumMember[];
  readonly logBytes: number;
  readonly uncommittedBytes: number;
  readonly elections: number;
  /** How many voters are suspended now because they lost entries that they had acknowledged; 0 on a node that does not lead. */
  readonly suspended: number;
  /** How often a voter was suspended since the start. */
  readonly suspensions: number;
  readonly slowestWriteMs: number;
  readonly snapshotsSent: number;
  readonly snapshotsReceived: number;
  readonly links: ReadonlyMap<number, Link>;
}

/**
 * The metrics of Raft. Where Kafka has the same metric, it is exported under both names that JMX exporters give to Kafka's `raft-metrics`:
 * `raft_metrics` by default, and `raftmetrics` with Strimzi's rules.
 */
export function raftMetrics(samples: RaftSamples): Metric[] {
  const { status } = samples;
  const state = status.voters.some(({ nodeId }) => nodeId === samples.nodeId) ? status.role : "observer";
  const metrics = [
    ...["raft_metrics", "raftmetrics"].flatMap((type) => [
      gauge(`kafka_server_${type}_current_leader`, "Node id of the controller that leads, -1 when unknown", status.leader),
      {
        type: "gauge" as const,
        name: `kafka_server_${type}_current_state`,
        help: "Always 1; the label gives the role of this controller: leader, follower, candidate, or observer if it is not a voter",
        values: [{ labels: { current_state: state }, value: 1 }],
      },
      gauge(`kafka_server_${type}_current_epoch`, "Raft term", status.term),
      gauge(`kafka_server_${type}_high_watermark`, "Index up to which entries are committed", status.commitIndex),
      gauge(`kafka_server_${type}_log_end_offset`, "Index of the last entry", status.lastIndex),
      gauge(`kafka_server_${type}_number_of_voters`, "Controllers that vote", status.voters.length),
    ]),
    gauge("ottla_raft_log_bytes", "Size of the controller's log on disk", samples.logBytes),
    gauge("ottla_raft_uncommitted_bytes", "Bytes proposed and not committed", samples.uncommittedBytes),
    gauge(
      "ottla_raft_write_waiting_seconds",
      "How long the oldest pending write of the controller's log or vote has been waiting for the disk",
      samples.slowestWriteMs / 1000,
    ),
    counter("ottla_raft_elections_total", "Elections in which this controller was a candidate", samples.elections),
    gauge(
      "ottla_raft_suspended_voters",
      "Voters that this leader excludes from majorities because they lost entries that they had acknowledged",
      samples.suspended,
    ),
    counter(
      "ottla_raft_suspensions_total",
      "Times that a voter, this one included, was found to have lost entries that it had acknowledged",
      samples.suspensions,
    ),
    counter(
      "ottla_raft_snapshots_sent_total",
      "Snapshots sent to controllers that needed entries which were trimmed from the log",
      samples.snapshotsSent,
    ),
    counter("ottla_raft_snapshots_received_total", "Snapshots received from the leader", samples.snapshotsReceived),
  ];
  if (status.role === "leader" && samples.members.length > 1) {
    const values = samples.members.map(({ nodeId, voter, matchIndex }) => ({
      labels: { peer: String(nodeId), voter: String(voter) },
      value: Math.max(0, status.lastIndex - matchIndex),
    }));
    metrics.push({
      type: "gauge",
      name: "ottla_raft_peer_lag_entries",
      help: "Entries that the other controller has not acknowledged yet",
      values,
    });
  }
  if (samples.links.size === 0) return metrics;
  const peers = [...samples.links].map(([nodeId, link]) => ({ labels: { peer: String(nodeId) }, link }));
  metrics.push(
    {
      type: "gauge",
      name: "ottla_raft_peer_connected",
      help: "1 while the stream to the other controller is open",
      values: peers.map(({ labels, link }) => ({ labels, value: link.connected ? 1 : 0 })),
    },
    {
      type: "counter",
      name: "ottla_raft_peer_dropped_messages_total",
      help: "Messages not sent because the other controller was not connected or did not read",
      values: peers.map(({ labels, link }) => ({ labels, value: link.dropped })),
    },
  );
  return metrics;
}
