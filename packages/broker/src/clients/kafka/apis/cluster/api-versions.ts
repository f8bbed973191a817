import { type Frame, getOrCreate } from "@ottla/host";
import { type ErrorName, errors, kafka } from "@ottla/protocol";
import type { Components } from "../../../../operations/components.ts";
import { type Api, defineApi, type KafkaComponents } from "../../api.ts";
import { countErrorAndGetCode } from "../response-errors.ts";
import { KAFKA_FEATURES } from "./kafka-features.ts";

export const apiVersions = defineApi({
  api: kafka.apis.apiVersions,
  versions: [0, 5],
  handle(broker, { version, pending, body }) {
    pending.connection.softwareName ||= body.clientSoftwareName;
    pending.connection.apiVersionsVersion = version;
    return supportedVersions(broker, version, body);
  },
});

/**
 * Lists the APIs and features of this broker. The supported range of a feature is only its present level, because the level cannot be
 * changed. Some clients would also fail if the range began at 0.
 */
export function supportedVersions(broker: KafkaComponents, version: number, request: kafka.ApiVersionsRequest): kafka.ApiVersionsResponse {
  const { apis, components, metrics } = broker;
  const error = checkDestination(components, request);
  if (error !== "NONE") return { errorCode: countErrorAndGetCode(metrics, kafka.apis.apiVersions.name, version, error), apiKeys: [] };
  const ottlaFeature = { name: kafka.OTTLA_FEATURE, level: 1 };
  // Only Ottla's client gets that feature. Other clients would just show it to their users.
  const finalized = request.clientSoftwareName === "ottla" ? [...KAFKA_FEATURES, ottlaFeature] : KAFKA_FEATURES;
  return {
    errorCode: 0,
    apiKeys: rangesOf(apis),
    supportedFeatures: KAFKA_FEATURES.map(({ name, level }) => ({ name, minVersion: level, maxVersion: level })),
    finalizedFeaturesEpoch: components.image.index,
    finalizedFeatures: finalized.map(({ name, level }) => ({ name, minVersionLevel: level, maxVersionLevel: level })),
  };
}

const ANY_NODE = -1;

/**
 * A client can name the cluster and the node that it expects at this address. If the address now belongs to another one, the client's
 * metadata is stale, and it must start again from its bootstrap servers (KIP-1242).
 */
function checkDestination(components: Components<"image" | "nodeId">, { clusterId, nodeId }: kafka.ApiVersionsRequest): ErrorName {
  if (clusterId === null && nodeId === ANY_NODE) return "NONE";
  if (clusterId === null || nodeId === ANY_NODE) return "INVALID_REQUEST";
  return clusterId === components.image.clusterId && nodeId === components.nodeId ? "NONE" : "REBOOTSTRAP_REQUIRED";
}

/** Recognizes an ApiVersions request in a version that this broker does not know. Only its correlation id can be read.
 * @returns the correlation id; null for any other request */
export function unknownApiVersionsRequest(frame: Uint8Array, apis: ReadonlyMap<number, Api>): number | null {
  // Every request begins with the API key (int16), the version (int16) and the correlation id (int32).
  if (frame.length < 8) return null;
  const view = new DataView(frame.buffer, frame.byteOffset, frame.byteLength);
  if (view.getInt16(0) !== kafka.apis.apiVersions.key) return null;
  const version = view.getInt16(2);
  const known = apis.get(kafka.apis.apiVersions.key);
  return known !== undefined && (version > known.maxVersion || version < 0) ? view.getInt32(4) : null;
}

/**
 * Answers an ApiVersions request of an unknown version in version 0, which every client understands (KIP-511). The response lists only
 * ApiVersions itself, so that the client asks again in a supported version. With a full list franz-go would not ask again, and never learn
 * the features.
 */
export function versionsForUnknownRequest(apis: ReadonlyMap<number, Api>, correlationId: number): Frame {
  return kafka.encodeResponse(kafka.apis.apiVersions, 0, correlationId, {
    errorCode: errors.UNSUPPORTED_VERSION.code,
    apiKeys: rangesOf(apis).filter(({ apiKey }) => apiKey === kafka.apis.apiVersions.key),
  });
}

type ApiRanges = readonly { readonly apiKey: number; readonly minVersion: number; readonly maxVersion: number }[];

const cachedRanges = new WeakMap<ReadonlyMap<number, Api>, ApiRanges>();

/** The versions of each API. Cached, because every client asks for them on every connection. */
function rangesOf(apis: ReadonlyMap<number, Api>): ApiRanges {
  return getOrCreate(cachedRanges, apis, () =>
    [...apis.values()]
      .map(({ key, minVersion, maxVersion }) => ({ apiKey: key, minVersion, maxVersion }))
      .sort((one, other) => one.apiKey - other.apiKey),
  );
}
