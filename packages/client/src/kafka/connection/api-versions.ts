import type { kafka } from "@ottla/protocol";

type Range = readonly [min: number, max: number];

interface Offered {
  readonly apiKeys: readonly { readonly apiKey: number; readonly minVersion: number; readonly maxVersion: number }[];
  readonly finalizedFeatures?: readonly { readonly name: string; readonly maxVersionLevel: number }[];
}

/** What a broker supports, according to its ApiVersions response. */
export class ApiVersions {
  readonly #ranges: ReadonlyMap<number, Range>;
  readonly #features: ReadonlyMap<string, number>;

  constructor({ apiKeys, finalizedFeatures = [] }: Offered) {
    this.#ranges = new Map(apiKeys.map(({ apiKey, minVersion, maxVersion }) => [apiKey, [minVersion, maxVersion]]));
    this.#features = new Map(finalizedFeatures.map(({ name, maxVersionLevel }) => [name, maxVersionLevel]));
  }

  /** The versions that both the broker and this client know; null if there are none. */
  range(api: kafka.Api): Range | null {
    const offered = this.#ranges.get(api.key);
    if (offered === undefined) return null;
    const min = Math.max(offered[0], api.versions[0]);
    const max = Math.min(offered[1], api.versions[1]);
    return min <= max ? [min, max] : null;
  }

  /** The finalized level of a feature of the cluster, such as `transaction.version`; 0 if it has none. */
  featureLevel(name: string): number {
    return this.#features.get(name) ?? 0;
  }
}
