export interface LinkProfile {
  readonly roundTripMs: number;
  /** In each direction. */
  readonly bytesPerSecond: number;
}

/** The slow links that Ottla is tested and measured on, in the simulator and with real processes. */
export const linkProfiles: Readonly<Record<"region" | "vpn" | "edge", LinkProfile>> = {
  region: { roundTripMs: 80, bytesPerSecond: 10_000_000 },
  vpn: { roundTripMs: 300, bytesPerSecond: 1_000_000 },
  edge: { roundTripMs: 600, bytesPerSecond: 100_000 },
};
