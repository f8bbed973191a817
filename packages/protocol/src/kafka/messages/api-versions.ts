import { defineApi } from "../api.ts";
import type { Infer, Input } from "../infer.ts";
import { array, bool, int16, int32, int64, nullable, since, string, struct, tagged } from "../schema.ts";

/** Version 3 is the first flexible one. It adds the client's software to the request, and features to the response.
 * Version 4 allows features whose minimum version is 0. Version 5 names the cluster and the node that the client expects to
 * have reached (KIP-1242). The response header is never flexible. */
const request = struct({
  clientSoftwareName: since(3, string),
  clientSoftwareVersion: since(3, string),
  clusterId: since(5, nullable(string)),
  nodeId: since(5, int32, -1),
});

const response = struct({
  errorCode: int16,
  apiKeys: array(struct({ apiKey: int16, minVersion: int16, maxVersion: int16 })),
  throttleTimeMs: since(1, int32),
  // The arguments of `tagged` are the tag, the first version, the type and the default.
  supportedFeatures: tagged(0, 3, array(struct({ name: string, minVersion: int16, maxVersion: int16 }))),
  finalizedFeaturesEpoch: tagged(1, 3, int64, -1),
  finalizedFeatures: tagged(2, 3, array(struct({ name: string, maxVersionLevel: int16, minVersionLevel: int16 }))),
  zkMigrationReady: tagged(3, 3, bool),
});

export const apiVersions = defineApi({ key: 18, name: "ApiVersions", versions: [0, 5], flexibleFrom: 3, request, response });
export type ApiVersionsRequest = Infer<typeof request>;
export type ApiVersionsResponse = Input<typeof response>;

/** The finalized feature by which Ottla's client recognizes Ottla's brokers. */
export const OTTLA_FEATURE = "ottla.version";
