import type { MetadataVersions } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";
import { writeEvent } from "./events.ts";

/** The feature whose level determines which record types may be written to the controllers' log. */
export const METADATA_VERSION = "metadata.version";

/** The level of metadata.version at which the cluster runs. */
export function metadataVersionOf({ features }: State): number {
  return features.get(METADATA_VERSION) ?? 1;
}

/** Raises metadata.version to `level`, unless the cluster has reached it. */
export function raiseMetadataVersion(entry: PendingEntry, level: number): void {
  const currentLevel = metadataVersionOf(entry.state);
  if (currentLevel >= level) return;
  entry.write({ case: "feature", value: { name: METADATA_VERSION, level } });
  writeEvent(entry, "feature", {}, `${METADATA_VERSION} was raised from ${currentLevel} to ${level}`);
}

/** Checks a record before it is replayed.
 * @throws Error when it raises metadata.version to a level that is too high for this node, which could misread what follows */
export function checkMetadataVersionOfRecord({ record }: pb.MetadataRecord, supported: MetadataVersions): void {
  if (record.case === "feature" && record.value.name === METADATA_VERSION) checkLevel(record.value.level, supported);
}

/** Checks a restored state.
 * @throws Error when its metadata.version is too high for this node */
export function checkMetadataVersionOfState({ features }: State, supported: MetadataVersions): void {
  const level = features.get(METADATA_VERSION);
  if (level !== undefined) checkLevel(level, supported);
}

function checkLevel(level: number, { min, max }: MetadataVersions): void {
  if (level > max)
    throw new Error(
      `The cluster runs ${METADATA_VERSION} ${level}, this version of Ottla supports ${min} to ${max}; start a version that supports level ${level}`,
    );
}
