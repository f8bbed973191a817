// The empty objects whose names say who writes to a store (docs/internals/formats/remote-storage.md).

import type { ObjectStore } from "@ottla/host";
import { crc32c } from "@ottla/protocol";
import { BackupError } from "./errors.ts";
import { CLAIMS, padded } from "./keys.ts";

/** The version of the store's layout. */
const FORMAT = 1;
/**
 * The most objects that are accepted below `claims/`. A store has a few, plus one for each copy of its cluster that was ever started on it.
 */
const MAX_OBJECTS = 10_000;

/** Says which cluster writes to the store. */
export interface Claim {
  readonly clusterId: string;
  /** 32 random hexadecimal digits. Brokers compare them to check that their URL names the same store as the controllers' URL. */
  readonly storeId: string;
}

/**
 * An owner object says which copy of a cluster uses the store. Copies, such as nodes started from a disk snapshot, have the same cluster
 * id, so the claim cannot tell them apart. Each active controller writes a new owner object, whose id a copy made earlier cannot know.
 */
export interface Owner {
  readonly number: number;
  /** 32 random hexadecimal digits. */
  readonly id: string;
  /** A hash of the writer's remote.storage.url. */
  readonly place: number;
  /** The number of the first owner object after the last take-over, or 0. Rival objects with lower numbers no longer count. */
  readonly takenOverAt: number;
}

/**
 * A copy of the cluster writes a rival object when it finds an owner object that it does not know. The rival object tells the owner to
 * delete nothing until an operator has taken the store over. Its id is the id of the writer's own last owner object.
 */
export type Rival = Pick<Owner, "number" | "id">;

type Listed<Content> = Content & { readonly key: string; readonly modifiedMs: number | undefined };

export interface Ownership {
  readonly claims: Listed<Claim>[];
  readonly owners: Listed<Owner>[];
  readonly rivals: Listed<Rival>[];
}

/** A hash of remote.storage.url, called the store's "place". The URL's options are hashed too, because they may name the server. */
export function placeOf(url: string): number {
  return crc32c(new TextEncoder().encode(url));
}

export async function writeClaim(store: ObjectStore, { clusterId, storeId }: Claim, signal: AbortSignal): Promise<void> {
  await store.put(`${CLAIMS}v${FORMAT}-${storeId}-${clusterId}`, [], signal);
}

export async function writeOwner(store: ObjectStore, { number, id, place, takenOverAt }: Owner, signal: AbortSignal): Promise<void> {
  await store.put(`${CLAIMS}owner-${padded(number)}-${id}-${place}-${takenOverAt}`, [], signal);
}

export async function writeRival(store: ObjectStore, { number, id }: Rival, signal: AbortSignal): Promise<void> {
  await store.put(`${CLAIMS}rival-${padded(number)}-${id}`, [], signal);
}

/** @throws BackupError if the store has a newer format, or too many of these objects; ObjectStoreError */
export async function listOwnership(store: ObjectStore, signal: AbortSignal): Promise<Ownership> {
  const found: Ownership = { claims: [], owners: [], rivals: [] };
  let count = 0;
  for await (const { key, modifiedMs } of store.list(CLAIMS, "", signal)) {
    if (++count > MAX_OBJECTS)
      throw new BackupError(
        "UNUSABLE_STORE",
        `Cannot use ${store.url}: it has more than ${MAX_OBJECTS} objects below ${CLAIMS}; move away those that are not Ottla's`,
      );
    const [, format, storeId, clusterId] = /^claims\/v(\d+)-(?:([0-9a-f]{32})-([\w-]+)$)?/.exec(key) ?? [];
    if (Number(format) > FORMAT)
      throw new BackupError(
        "UNUSABLE_STORE",
        `Cannot use ${store.url}: its format is version ${format}, this Ottla reads up to ${FORMAT}; use a newer Ottla`,
      );
    if (storeId !== undefined && clusterId !== undefined) found.claims.push({ key, modifiedMs, clusterId, storeId });
    const [, kind, number, id, place = 0, takenOverAt = 0] =
      /^claims\/(owner|rival)-(\d{12})-([0-9a-f]{32})(?:-(\d{1,10})-(\d{1,12}))?$/.exec(key) ?? [];
    if (id === undefined) continue;
    if (kind === "owner")
      found.owners.push({ key, modifiedMs, number: Number(number), id, place: Number(place), takenOverAt: Number(takenOverAt) });
    else found.rivals.push({ key, modifiedMs, number: Number(number), id });
  }
  return found;
}

/** What a reader of the restore points should know if two copies of the cluster have used the store, and neither has taken it over. */
export async function sharedStoreWarnings(store: ObjectStore, signal: AbortSignal): Promise<string[]> {
  const { owners, rivals } = await listOwnership(store, signal);
  const takenOverAt = Math.max(0, ...owners.map((owner) => owner.takenOverAt));
  if (!rivals.some(({ number }) => number >= takenOverAt)) return [];
  return [
    `Two copies of the cluster have used ${store.url}, so its newest restore points may come from the wrong copy. Check them with ottla backup list --topics, and choose a restore point with --point`,
  ];
}
