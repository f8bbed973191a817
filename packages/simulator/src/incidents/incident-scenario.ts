import { SeededRandom } from "@ottla/host";
import type { Settings } from "@ottla/node";
import { pick, sample } from "../pick.ts";

export const INTERVAL_MS = 1_000;
export const RETENTION_MS = 8_000;
export const CHECK_INTERVAL_MS = 3_000;
const INCIDENTS_PER_SEED = 3;

const incidentKinds = ["lost objects", "moved store", "clone", "clock jump", "lost replicas", "restore"] as const;

export type IncidentKind = (typeof incidentKinds)[number];

/** What a seed determines about its incidents before they begin. */
export interface IncidentScenario {
  readonly nodes: number;
  readonly replicationFactor: number;
  readonly windows: boolean;
  /** Whether the cluster reads its whole store every few seconds. If not, an operator has to ask for that. */
  readonly checksOften: boolean;
  readonly objectBytes: number;
  readonly localRetentionBytes: number;
  readonly latencyMs: number;
  /** In order. No kind is there twice. */
  readonly incidents: readonly IncidentKind[];
  readonly seed: number;
}

/** Draws from a stream of its own, so that the incidents depend on nothing but the seed, and change no other fault of it. */
export function drawIncidents(seed: number): IncidentScenario {
  const random = new SeededRandom(seed ^ 0x1c1d).fork();
  const nodes = pick(random, [1, 3]);
  return {
    nodes,
    replicationFactor: pick(random, [1, nodes]),
    windows: random.below(5) === 0,
    checksOften: random.below(2) === 0,
    objectBytes: pick(random, [1024, 1024, 4096, 16_384]),
    localRetentionBytes: pick(random, [1, 2048]),
    latencyMs: pick(random, [2, 10, 30]),
    incidents: sample(random, incidentKinds, INCIDENTS_PER_SEED),
    seed: random.below(2 ** 32),
  };
}

export function incidentSettings({ checksOften, objectBytes }: IncidentScenario, url: string): Settings {
  return {
    "remote.storage.url": url,
    "remote.backup.interval.ms": INTERVAL_MS,
    "remote.backup.retention.ms": RETENTION_MS,
    "remote.storage.object.bytes": objectBytes,
    ...(checksOften && { "remote.backup.check.interval.ms": CHECK_INTERVAL_MS, "remote.backup.check.bytes": 2 ** 40 }),
  };
}
