import { errors, kafka } from "@ottla/protocol";

/** What a release of Apache Kafka offers, where that is less than Ottla's Kafka listener does. */
export interface Release {
  /** The APIs with a higher key came in later releases. */
  readonly lastApiKey: number;
  /** By Kafka's name of the API. */
  readonly maxVersions: Readonly<Record<string, number>>;
  /** The level of Kafka's `metadata.version`, which is the only feature that these releases report. */
  readonly metadataVersion: number;
}

export const KAFKA_3_9: Release = {
  lastApiKey: 75,
  metadataVersion: 21,
  maxVersions: {
    Produce: 11,
    Fetch: 17,
    ListOffsets: 9,
    Metadata: 12,
    OffsetCommit: 9,
    OffsetFetch: 9,
    DescribeGroups: 5,
    ApiVersions: 4,
    EndTxn: 4,
    WriteTxnMarkers: 1,
    TxnOffsetCommit: 4,
    DescribeLogDirs: 4,
    DeleteGroups: 2,
    AlterPartitionReassignments: 0,
    UpdateFeatures: 1,
    DescribeCluster: 1,
    ListTransactions: 1,
    ConsumerGroupHeartbeat: 0,
    ConsumerGroupDescribe: 0,
    ListConfigResources: 0,
  },
};

export const KAFKA_3_6: Release = {
  lastApiKey: 66,
  metadataVersion: 14,
  maxVersions: {
    ...KAFKA_3_9.maxVersions,
    Produce: 9,
    Fetch: 15,
    ListOffsets: 8,
    OffsetCommit: 8,
    OffsetFetch: 8,
    FindCoordinator: 4,
    ListGroups: 4,
    ApiVersions: 3,
    InitProducerId: 4,
    AddPartitionsToTxn: 4,
    AddOffsetsToTxn: 3,
    EndTxn: 3,
    TxnOffsetCommit: 3,
    DescribeQuorum: 1,
    DescribeCluster: 0,
    ListTransactions: 0,
  },
};

/** The highest version of an API that a release accepts; -1 if it does not have the API. */
export function maxVersionOf(release: Release, api: kafka.Api): number {
  return api.key > release.lastApiKey ? -1 : (release.maxVersions[api.name] ?? api.versions[1]);
}

/** Removes from an ApiVersions response what the release does not have. */
export function offeredBy(release: Release, response: kafka.ApiVersionsResponse): kafka.ApiVersionsResponse {
  const apiKeys = response.apiKeys.flatMap((offered) => {
    const api = kafka.apiByKey(offered.apiKey);
    const maxVersion = api === undefined ? -1 : Math.min(offered.maxVersion, maxVersionOf(release, api));
    return maxVersion < offered.minVersion ? [] : [{ ...offered, maxVersion }];
  });
  const [name, level] = ["metadata.version", release.metadataVersion];
  return {
    ...response,
    apiKeys,
    supportedFeatures: [{ name, minVersion: 1, maxVersion: level }],
    finalizedFeatures: [{ name, minVersionLevel: level, maxVersionLevel: level }],
  };
}

/** The response to an ApiVersions request that is newer than the release. It is sent in version 0, and the client asks again (KIP-511). */
export function versionsForNewerRequest(release: Release): kafka.ApiVersionsResponse {
  const { apiVersions } = kafka.apis;
  return {
    errorCode: errors.UNSUPPORTED_VERSION.code,
    apiKeys: [{ apiKey: apiVersions.key, minVersion: 0, maxVersion: maxVersionOf(release, apiVersions) }],
  };
}
