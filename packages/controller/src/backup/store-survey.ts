// Interprets the claims, owner objects and rival objects of a store from one cluster's point of view (ADR 0026). `StoreClaim` explains the
// three kinds of objects.

import type { pb } from "@ottla/protocol";
import type { Ownership } from "@ottla/remote";

export interface Survey {
  /**
   * - "same": the store that the cluster has been using.
   * - "copy": a copy of that store's objects at another URL. This value is used only if the URL is certainly not another name for the
   *   original store, and no other copy of the cluster has written an owner object with that URL.
   * - "other": any other store.
   */
  readonly store: "same" | "copy" | "other";
  /** Whether the newest owner object is from a copy of this cluster. */
  readonly hasForeignOwner: boolean;
  /** Whether a copy of this cluster has written a rival object, which forbids deletions, and no take-over has overruled it. */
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
  // A take-over overrules only the owners of the store in which it happened.
  const overruledBelow = isSame ? (known?.takenOverAt ?? 0) : 0;
  const foreign = owners.filter(({ number, id }) => number === newest && number >= overruledBelow && known?.ids.includes(id) !== true);
  // A store with an additional claim, which this cluster does not know, is not a mere copy. A cluster with newer metadata than ours has
  // adopted that store.
  const isCopy =
    claim !== undefined && claims.length === 1 && !hasSameTime && known?.place !== place && foreign.every((owner) => owner.place !== place);
  return {
    store: isSame ? "same" : isCopy ? "copy" : "other",
    hasForeignOwner: foreign.length > 0,
    hasRival: rivals.some(({ number }) => number >= (known?.takenOverAt ?? 0)),
    lastNumber: Math.max(newest, known?.number ?? 0, ...rivals.map(({ number }) => number)),
  };
}
