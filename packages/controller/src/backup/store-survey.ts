// What the claims and owner objects of a store say to a cluster (ADR 0026).

import type { pb } from "@ottla/protocol";
import type { Ownership } from "@ottla/remote";

export interface Survey {
  /**
   * - "same": the store that the cluster has been using.
   * - "copy": certainly not that one, nor the store of any foreign owner, but a copy of it.
   * - "other": any other.
   */
  readonly store: "same" | "copy" | "other";
  /** Whether the newest owner object is from a copy of this cluster. */
  readonly hasForeignOwner: boolean;
  /** Whether a copy of this cluster has asked to keep everything, and no take-over has overruled it. */
  readonly hasRival: boolean;
  /** The highest number of an owner object or a rival. */
  readonly lastNumber: number;
}

export function survey({ claims, owners, rivals }: Ownership, backup: pb.BackupRecord | null, place: number): Survey {
  const known = backup?.ownership;
  const claim = claims.find(({ storeId }) => storeId === backup?.storeId);
  const hasSameTime = known === undefined || known.claimMs === (claim?.modifiedMs ?? 0);
  const isSame = claim !== undefined && hasSameTime && (known === undefined || known.place === place);
  const newest = Math.max(0, ...owners.map(({ number }) => number));
  // A take-over says nothing about the owners of another store.
  const overruledBelow = isSame ? (known?.takenOverAt ?? 0) : 0;
  const foreign = owners.filter(({ number, id }) => number === newest && number >= overruledBelow && known?.ids.includes(id) !== true);
  // With a claim that this cluster does not know, a later state of it has moved there.
  const isCopy =
    claim !== undefined && claims.length === 1 && !hasSameTime && known?.place !== place && foreign.every((owner) => owner.place !== place);
  return {
    store: isSame ? "same" : isCopy ? "copy" : "other",
    hasForeignOwner: foreign.length > 0,
    hasRival: rivals.some(({ number }) => number >= (known?.takenOverAt ?? 0)),
    lastNumber: Math.max(newest, known?.number ?? 0, ...rivals.map(({ number }) => number)),
  };
}
