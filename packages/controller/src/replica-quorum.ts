import type { RestoredCheckpoint } from "./checkpoint/checkpoints.ts";
import { pb } from "@ottla/protocol";
import { votersIn, type Peer, type QuorumOptions } from "@ottla/quorum";
import type { ReplicaOptions } from "./replica-options.ts";
import type { State } from "./state/state.ts";
import { foundingEntry } from "./cluster/founding.ts";

/** Builds the options of the controller's Raft node (`Quorum`) from the configuration and the restored state. */
export function quorumSettings(
  options: ReplicaOptions,
  state: State,
  restored: RestoredCheckpoint | null,
): Omit<QuorumOptions, "clusterId" | "listener" | "snapshotSource" | "snapshotSink"> {
  const { host, config, directory, nodeId, directoryId, logger, metadataVersions } = options;
  const applied = { index: restored?.appliedIndex ?? 0, term: restored?.appliedTerm ?? 0 };
  return {
    host,
    directory,
    nodeId,
    directoryId,
    listed: config.controllerQuorumVoters,
    bootstrap: config.controllerQuorumBootstrapServers,
    addresses: () => addressesOf(state.voters),
    replacing: () => state.votersRecord.replacing,
    // Decodes the voters' addresses from a log entry that changes the voters.
    addressesIn: (data) => pb.Entry.decode(data).records.flatMap(({ record }) => addressesOf(votersNamedBy(record))),
    nodeAddress: () => options.nodeAddress(),
    whyNotFound: options.whyNotFound,
    metadataVersions,
    // Builds the first log entry of a new cluster; `level` is its metadata.version.
    encodeFoundingEntry: (voters, level) => foundingEntry(host, config, options.nodeAddress(), voters, level),
    electionTimeoutMs: config.controllerElectionTimeoutMs,
    heartbeatIntervalMs: config.controllerHeartbeatIntervalMs,
    restored: { applied, installed: restored?.installed ?? false, voters: votersIn({ voters: [...state.voters], replacing: [] }) },
    logger,
    onFatal: (error) => options.onFatal(error),
    dial: (...parameters) => options.dial(...parameters),
  };
}

function votersNamedBy(record: pb.MetadataRecord["record"]): readonly pb.Voter[] {
  return record.case === "cluster" || record.case === "voters" ? record.value.voters : [];
}

function addressesOf(voters: readonly pb.Voter[]): Peer[] {
  return voters.filter(({ host }) => host !== "").map(({ nodeId, host, port }) => ({ nodeId, address: { host, port } }));
}
