import { requiredRights } from "@ottla/metadata";
import { kafka, ProtocolError } from "@ottla/protocol";
import { requireClusterRight } from "../../../../access/checks.ts";
import { defineApi } from "../../api.ts";
import { noError, ResponseErrors } from "../response-errors.ts";
import { KAFKA_FEATURES } from "./kafka-features.ts";

/**
 * Accepts only updates that leave a feature at its current level. Kafka's features follow from the version of this cluster, so they cannot
 * be changed one by one.
 */
export const updateFeatures = defineApi({
  api: kafka.apis.updateFeatures,
  versions: [0, 2],
  handle(broker, { version, context, body }) {
    const responseErrors = new ResponseErrors(broker, kafka.apis.updateFeatures, version);
    try {
      requireClusterRight(broker.components, context, requiredRights.updateFeatures);
      for (const { feature, maxVersionLevel } of body.featureUpdates) requireUnchangedLevel(feature, maxVersionLevel);
      return { ...noError, results: body.featureUpdates.map(({ feature }) => ({ feature, ...noError })) };
    } catch (error) {
      return { ...responseErrors.fromCaught(error), results: [] };
    }
  },
});

/** Requires that a feature exists and has this level already.
 * @throws ProtocolError INVALID_UPDATE_VERSION */
function requireUnchangedLevel(name: string, level: number): void {
  const existing = KAFKA_FEATURES.find((feature) => feature.name === name);
  if (existing === undefined)
    throw new ProtocolError(
      "INVALID_UPDATE_VERSION",
      `Cannot change ${name} to ${level}: this cluster has no such feature, only ${KAFKA_FEATURES.map((each) => each.name).join(", ")}`,
    );
  if (existing.level !== level)
    throw new ProtocolError(
      "INVALID_UPDATE_VERSION",
      `Cannot change ${name} from ${existing.level} to ${level}: its level is determined by the version of this cluster; to raise Ottla's own metadata.version, run ottla feature upgrade`,
    );
}
