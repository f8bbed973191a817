import type { ObjectStore } from "@ottla/host";
import { CLAIMS } from "./keys.ts";

/** The version of the store's layout. */
const FORMAT = 1;
/** A store has one claim, or two after a race. More are not listed. */
const MAX_CLAIMS = 16;

/** An empty object whose name says which cluster writes to the store. */
export interface Claim {
  readonly clusterId: string;
  /** 32 random hexadecimal digits, by which brokers know that their URL names the store of the controllers. */
  readonly storeId: string;
}

export async function writeClaim(store: ObjectStore, { clusterId, storeId }: Claim, signal: AbortSignal): Promise<void> {
  await store.put(`${CLAIMS}v${FORMAT}-${storeId}-${clusterId}`, [], signal);
}

/** @throws Error if the store has a newer format; ObjectStoreError */
export async function listClaims(store: ObjectStore, signal: AbortSignal): Promise<Claim[]> {
  const claims: Claim[] = [];
  for await (const { key } of store.list(CLAIMS, "", signal)) {
    const [, format, storeId, clusterId] = /^claims\/v(\d+)-(?:([0-9a-f]{32})-([\w-]+)$)?/.exec(key) ?? [];
    if (Number(format) > FORMAT)
      throw new Error(`Cannot use ${store.url}: its format is version ${format}, this Ottla reads up to ${FORMAT}; use a newer Ottla`);
    if (storeId !== undefined && clusterId !== undefined && claims.push({ clusterId, storeId }) === MAX_CLAIMS) break;
  }
  return claims;
}
