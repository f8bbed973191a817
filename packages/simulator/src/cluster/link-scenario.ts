import { type LinkProfile, linkProfiles, type Random, SeededRandom } from "@ottla/host";
import { pick } from "../pick.ts";

/** Which links a run has: none that is slow, at least one that is, or only those of one profile. */
export const linkChoices = ["fast", "slow", "region", "vpn", "edge"] as const;

export type LinkChoice = (typeof linkChoices)[number];

/** A link with a limited bandwidth. Both directions have these values. */
export interface SlowLink extends LinkProfile {
  /** How long the link takes to transmit a full queue. */
  readonly queueMs: number;
}

/** The links of a run. Null stands for a fast link, whose bandwidth is unlimited. */
export interface LinkScenario {
  /** From each client machine to each node. */
  readonly clients: SlowLink | null;
  /** Between any two nodes. */
  readonly nodes: SlowLink | null;
  /** From each node to the object store. */
  readonly store: SlowLink | null;
}

/** Enough for a failover with its election and new connections, or for a transaction. */
const ROUND_TRIPS_PER_LIMIT = 15;

const fastLinks: LinkScenario = { clients: null, nodes: null, store: null };

/**
 * Uses its own random number generator, so that a seed has the same faults whichever links are chosen.
 * @param choice by default one seed in four has slow links
 */
export function drawLinks(seed: number, choice: LinkChoice | undefined, hasStore: boolean): LinkScenario {
  const random = new SeededRandom(seed ^ 0x11a5).fork();
  const drawnChoice = random.below(4) === 0 ? "slow" : "fast";
  const chosen = choice ?? drawnChoice;
  if (chosen === "fast") return fastLinks;
  const surelySlow = pick(random, hasStore ? ["clients", "nodes", "store"] : ["clients", "nodes"]);
  const draw = (place: keyof LinkScenario): SlowLink | null =>
    chosen !== "slow" || place === surelySlow || random.below(3) === 0 ? drawSlowLink(random, chosen) : null;
  return { clients: draw("clients"), nodes: draw("nodes"), store: hasStore ? draw("store") : null };
}

/** Draws a link of the named profile. For `slow`, half of the links combine the round trip of one profile with the bandwidth of any. */
export function drawSlowLink(random: Random, choice: Exclude<LinkChoice, "fast">): SlowLink {
  const drawProfile = (): LinkProfile => linkProfiles[choice === "slow" ? pick(random, ["region", "vpn", "edge"]) : choice];
  const profile = drawProfile();
  const { bytesPerSecond } = random.below(2) === 0 ? profile : drawProfile();
  return { roundTripMs: profile.roundTripMs, bytesPerSecond, queueMs: pick(random, [10, 50, 250]) };
}

export function hasSlowLinks({ clients, nodes, store }: LinkScenario): boolean {
  return clients !== null || nodes !== null || store !== null;
}

/**
 * Extends the limit of a recovery, or a timeout that a simulated program chooses, for slow links.
 * @param roundTripMs that of the cluster, which is 0 on fast links
 */
export function limitOnLinksMs(fastLimitMs: number, roundTripMs: number): number {
  return fastLimitMs + ROUND_TRIPS_PER_LIMIT * roundTripMs;
}
