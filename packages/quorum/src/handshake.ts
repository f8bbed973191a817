import { sessionRejection, type Address, type Attributes } from "@ottla/host";
import { FULL_STOP_ADVICE, type MetadataVersions } from "@ottla/metadata";
import { uuidFromText, uuidToText, type Uuid } from "@ottla/protocol";
import type { Peer } from "./options.ts";

/** Bounds the links that one handshake can make a controller open. */
const MAX_VOTER_HINTS = 64;
/**
 * The attribute of a stream that a controller in no cluster must refuse. It may have a former voter's id and address, and would otherwise
 * be drawn into that voter's cluster.
 */
export const MEMBERS_ONLY = "ottla-members-only";

/**
 * What two controllers tell each other when one opens a stream to the other. It is sent in both directions as attributes of the session.
 */
export interface Handshake {
  readonly nodeId: number;
  readonly directoryId: Uuid;
  /** Null while the controller belongs to no cluster. */
  readonly clusterId: string | null;
  /** Whether the controller has no entries, knows no voters and belongs to no cluster. */
  readonly empty: boolean;
  /** The controller's controller.quorum.voters, as {@link voterListText} formats them. */
  readonly listed: string;
  /** The voters according to its replicated state. */
  readonly currentVoters: readonly Peer[];
  readonly term: number;
  readonly address: Address;
  readonly metadataVersions: MetadataVersions;
}

/** Formats a list of voters so that equal lists give equal texts. */
export function voterListText(peers: readonly Peer[]): string {
  return peers
    .toSorted((one, other) => one.nodeId - other.nodeId)
    .map(({ nodeId, address: { host, port } }) => `${nodeId}@${host}:${port}`)
    .join(",");
}

export function handshakeAttributes(handshake: Handshake): Attributes {
  const { nodeId, directoryId, clusterId, empty, listed, currentVoters, term, address, metadataVersions } = handshake;
  return {
    "ottla-node-id": String(nodeId),
    "ottla-directory-id": uuidToText(directoryId),
    "ottla-empty": String(empty),
    "ottla-voters": listed,
    "ottla-current-voters": voterListText(currentVoters),
    "ottla-term": String(term),
    "ottla-address": `${address.host}:${address.port}`,
    "ottla-metadata-versions": `${metadataVersions.min}-${metadataVersions.max}`,
    ...(clusterId === null ? {} : { "ottla-cluster-id": clusterId }),
  };
}

/** Parses the handshake from the attributes of a session.
 * @throws NetworkError of kind "rejected" if the attributes are not those of a controller */
export function readHandshake(attributes: Attributes): Handshake {
  const address = attributes["ottla-address"] ?? "";
  const colon = address.lastIndexOf(":");
  return {
    nodeId: nonNegativeIntegerIn(attributes, "ottla-node-id"),
    directoryId: directoryIdIn(attributes["ottla-directory-id"] ?? ""),
    clusterId: attributes["ottla-cluster-id"] ?? null,
    empty: attributes["ottla-empty"] === "true",
    listed: attributes["ottla-voters"] ?? "",
    currentVoters: peersIn(attributes["ottla-current-voters"] ?? ""),
    term: nonNegativeIntegerIn(attributes, "ottla-term"),
    address: { host: address.slice(0, Math.max(0, colon)), port: Number(address.slice(colon + 1)) },
    metadataVersions: rangeIn(attributes["ottla-metadata-versions"] ?? ""),
  };
}

/**
 * Checks that two controllers belong together.
 * @param expected the node id that the dialling controller expects this node to have; undefined if it names none, or if this node has
 *   dialled
 * @throws NetworkError that says which setting is wrong
 */
export function checkHandshake(theirs: Handshake, own: Handshake, expected: string | undefined): void {
  if (expected !== undefined && expected !== String(own.nodeId))
    throw sessionRejection(
      "WRONG_NODE",
      `This is node ${own.nodeId}, the dialling controller expected node ${expected}; correct the address of node ${expected}`,
    );
  if (theirs.nodeId === own.nodeId)
    throw sessionRejection(
      "WRONG_NODE",
      `Both controllers have node id ${own.nodeId}; give each node its own id (node.id) and correct the addresses`,
    );
  if (own.clusterId !== null && theirs.clusterId !== null && own.clusterId !== theirs.clusterId)
    throw sessionRejection(
      "INCONSISTENT_CLUSTER_ID",
      `Controller ${own.nodeId} belongs to cluster ${own.clusterId}, controller ${theirs.nodeId} to cluster ${theirs.clusterId}; correct the address, or remove the data directory of the node that belongs to the wrong cluster, which deletes that node's data`,
    );
  const [older, newer] = theirs.metadataVersions.max < own.metadataVersions.max ? [theirs, own] : [own, theirs];
  if (older.metadataVersions.max < newer.metadataVersions.min)
    throw sessionRejection(
      "UNSUPPORTED_VERSION",
      `Controller ${older.nodeId} supports metadata.version only up to ${older.metadataVersions.max}, and the version of controller ${newer.nodeId} needs ${newer.metadataVersions.min}; ${FULL_STOP_ADVICE}`,
    );
}

function nonNegativeIntegerIn(attributes: Attributes, name: string): number {
  const text = attributes[name] ?? "";
  const value = Number(text);
  if (text === "" || !Number.isSafeInteger(value) || value < 0)
    throw sessionRejection("INVALID_REQUEST", `A stream between controllers needs a number as ${name}, not "${text}"`);
  return value;
}

/** Parses what {@link voterListText} has formatted. The list is only a hint, so an invalid item is left out. */
function peersIn(text: string): Peer[] {
  return text.split(",", MAX_VOTER_HINTS).flatMap((item) => {
    const [, nodeId, host, port] = /^(\d{1,10})@(.+):(\d{1,5})$/.exec(item) ?? [];
    return host === undefined ? [] : { nodeId: Number(nodeId), address: { host, port: Number(port) } };
  });
}

/** Parses the range of metadata.version levels that a controller supports. A controller that sends none is too old for any level but 1. */
function rangeIn(text: string): MetadataVersions {
  const [, min, max] = /^(\d{1,9})-(\d{1,9})$/.exec(text) ?? [];
  return min === undefined || max === undefined ? { min: 1, max: 1 } : { min: Number(min), max: Number(max) };
}

function directoryIdIn(text: string): Uuid {
  try {
    return uuidFromText(text);
  } catch {
    throw sessionRejection(
      "INVALID_REQUEST",
      `A stream between controllers needs ottla-directory-id, an id of 22 characters, not "${text}"`,
    );
  }
}
