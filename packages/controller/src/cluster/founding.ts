import type { Address, Host, Random } from "@ottla/host";
import { pb, type Uuid, uuidToBytes } from "@ottla/protocol";
import { initialClusterSettings, type NodeConfig } from "@ottla/settings";
import type { Voters } from "@ottla/quorum";
import { PendingEntry } from "../state/pending-entry.ts";
import { State } from "../state/state.ts";
import { METADATA_VERSION } from "./metadata-version.ts";
import { writeEvent } from "./events.ts";

/**
 * Encodes the first entry of a cluster's log: the cluster id, the voters with their addresses, metadata.version and the default settings.
 * @param ownAddress this node's address. A sole voter records it instead of its address in controller.quorum.voters, which may be localhost
 * and so unreachable for nodes that join later
 * @param level the metadata.version with which the cluster starts
 */
export function foundingEntry(host: Host, config: NodeConfig, ownAddress: Address, voters: Voters, level: number): Uint8Array {
  const listed = config.controllerQuorumVoters;
  const index = 1;
  const previousIndex = 0;
  const entry = new PendingEntry(new State(), host.random, index, host.clock.wallMs(), previousIndex);
  writeFoundingRecords(
    entry,
    voters.map(({ nodeId, directoryId }) => {
      const address = voters.length === 1 ? ownAddress : listed.find((peer) => peer.nodeId === nodeId)?.address;
      return { nodeId, directoryId: uuidToBytes(directoryId as Uuid), host: address?.host ?? "", port: address?.port ?? 0 };
    }),
    config,
    level,
  );
  return entry.encode();
}

/** Writes the records that bootstrap ("found") a new cluster. Does nothing if the state already has a cluster.
 * @param level the highest metadata.version that all voters support */
export function writeFoundingRecords(entry: PendingEntry, voters: readonly pb.Voter[], config: NodeConfig, level: number): void {
  if (entry.state.cluster) return;
  entry.write({ case: "cluster", value: { clusterId: newClusterId(entry.random), voters: [...voters] } });
  entry.write({ case: "feature", value: { name: METADATA_VERSION, level } });
  for (const [name, value] of initialClusterSettings(config))
    entry.write({ case: "config", value: { resourceType: pb.ResourceType.RESOURCE_BROKER, resource: "", name, value } });
  const ids = voters.map(({ nodeId }) => nodeId).join(", ");
  writeEvent(entry, "founded", {}, `The cluster was founded with voters [${ids}]`);
}

/**
 * Makes a cluster id as Kafka does: a random UUID in base64url that does not begin with a dash, which would look like an option on a
 * command line.
 */
export function newClusterId(random: Random): string {
  for (;;) {
    const text = Buffer.from(random.uuid()).toString("base64url");
    if (!text.startsWith("-")) return text;
  }
}
