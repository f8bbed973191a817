import { SeededRandom } from "@ottla/host";
import type { Settings } from "@ottla/node";
import type { LinkScenario } from "../cluster/link-scenario.ts";
import { pick } from "../pick.ts";

export const STORE_URL = "memory://backup";
const LARGEST_CACHE_BYTES = 262_144;

/** What a seed determines about backup and tiering. */
export interface RemoteScenario {
  readonly intervalMs: number;
  readonly retentionMs: number;
  readonly objectBytes: number;
  readonly cacheBytes: number;
  /** Of a request to a healthy store. */
  readonly latencyMs: number;
  /** When the topics of the other programs become tiered; null for never. */
  readonly tiersAtMs: number | null;
  /** The settings that make a topic tiered. */
  readonly tiering: Readonly<Record<string, string>>;
  /** Whether the run ends with a restore. */
  readonly restores: boolean;
  readonly seed: number;
}

/** Draws from a stream of its own, so that a seed has the same faults with and without an object store. */
export function drawRemote(seed: number, faultsMs: number, links: LinkScenario): RemoteScenario {
  const random = new SeededRandom(seed ^ 0x3e07).fork();
  const localRetention = pick<Record<string, string>>(random, [
    { "local.retention.bytes": "1" },
    { "local.retention.bytes": "2048" },
    { "local.retention.ms": "2000" },
  ]);
  return {
    intervalMs: pick(random, [700, 1_000, 1_500, 3_000]),
    retentionMs: pick(random, [1_000, 3_000, 10_000]),
    objectBytes: pick(random, [1024, 1024, 2048, 8192]),
    // With a smaller cache a fetch returns only a few of these tiny objects, and a distant consumer would never catch up.
    cacheBytes: Math.max(pick(random, [1024, 16_384, LARGEST_CACHE_BYTES]), links.clients === null ? 0 : LARGEST_CACHE_BYTES),
    latencyMs: pick(random, [2, 30, 30, 200]),
    tiersAtMs: pick(random, [null, 0, 0, random.below(faultsMs)]),
    tiering: { "remote.storage.enable": "true", "segment.bytes": "1024", ...localRetention },
    restores: random.below(2) === 0,
    seed: random.below(2 ** 32),
  };
}

export function remoteSettings({ intervalMs, retentionMs, objectBytes, cacheBytes }: RemoteScenario, url: string): Settings {
  return {
    "remote.storage.url": url,
    "remote.backup.interval.ms": intervalMs,
    "remote.backup.retention.ms": retentionMs,
    "remote.storage.object.bytes": objectBytes,
    "remote.storage.cache.bytes": cacheBytes,
  };
}
