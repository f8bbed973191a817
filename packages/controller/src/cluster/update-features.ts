import { ProtocolError, type pb, type ErrorDetails } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import { METADATA_VERSION, metadataVersionOf, raiseMetadataVersion } from "./metadata-version.ts";

/** Raises the level of metadata.version, if every node supports the new one.
 * @throws ProtocolError INVALID_REQUEST, FEATURE_UPDATE_FAILED */
export function updateFeatures(context: Context, { name, level, validateOnly }: pb.UpdateFeaturesCall): pb.UpdateFeaturesAnswer {
  const { entry } = context;
  if (name !== METADATA_VERSION)
    throw new ProtocolError("INVALID_REQUEST", `There is no feature "${name}"; the only feature is ${METADATA_VERSION}`);
  const currentLevel = metadataVersionOf(entry.state);
  const refuse = (why: string, details?: ErrorDetails): never => {
    throw new ProtocolError("FEATURE_UPDATE_FAILED", `Cannot change ${METADATA_VERSION} from ${currentLevel} to ${level}: ${why}`, {
      details,
    });
  };
  if (level < currentLevel) refuse("a level is never lowered, because the records written at that level must stay readable");
  const ranges = supportedLevels(context);
  const incompatible = ranges.find(({ min, max }) => level < min || level > max);
  const unknownVoter = level === currentLevel ? undefined : voterWithUnknownLevels(context);
  if (unknownVoter !== undefined)
    refuse(
      `the levels that controller ${unknownVoter} supports are unknown because it is not connected; start it, or remove it if it is gone`,
    );
  if (incompatible && ranges.every(({ max }) => max < level))
    refuse(`no node supports it; ${incompatible.who} supports ${incompatible.min} to ${incompatible.max}`, { unsupportedLevel: { level } });
  if (incompatible)
    refuse(`${incompatible.who} supports ${incompatible.min} to ${incompatible.max}; upgrade it first, or remove it if it is gone`);
  if (!validateOnly) raiseMetadataVersion(entry, level);
  return {
    feature: {
      name,
      level,
      supportedMin: Math.max(...ranges.map(({ min }) => min)),
      supportedMax: Math.min(...ranges.map(({ max }) => max)),
    },
  };
}

/** The levels that each node supports: brokers report them when they register, controllers when they connect. */
function supportedLevels({ entry, quorum, metadataVersions }: Context): { who: string; min: number; max: number }[] {
  return [
    { who: `controller ${quorum.nodeId}`, ...metadataVersions },
    ...[...quorum.metadataVersions()].map(([nodeId, range]) => ({ who: `controller ${nodeId}`, ...range })),
    ...[...entry.state.brokers.values()].map(({ nodeId, version, metadataVersionMin, metadataVersionMax }) => ({
      who: `broker ${nodeId} (version ${version})`,
      min: metadataVersionMin,
      max: metadataVersionMax,
    })),
  ];
}

/** Finds a voter whose supported levels are unknown, because it is not connected and has never registered as a broker. */
function voterWithUnknownLevels({ entry, quorum }: Context): number | undefined {
  const reportedLevels = quorum.metadataVersions();
  const { voters, brokers } = entry.state;
  return voters.map(({ nodeId }) => nodeId).find((id) => id !== quorum.nodeId && !reportedLevels.has(id) && brokers.get(id) === undefined);
}
