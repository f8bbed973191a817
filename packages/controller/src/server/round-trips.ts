import { MAX_ROUND_TRIP_MS, type Traffic } from "@ottla/host";

/** The round trips between this controller and other nodes. They are remembered after the sessions that measured them have ended. */
export class RoundTrips {
  /** By node id: the traffic of the node's newest session, and the round trip that was known before that session. */
  readonly #nodes = new Map<number, { readonly traffic: Pick<Traffic, "roundTripMs">; readonly earlierMs: number }>();

  onSessionAccepted(nodeId: number, traffic: Pick<Traffic, "roundTripMs">): void {
    this.#nodes.set(nodeId, { traffic, earlierMs: this.ms(nodeId) ?? 0 });
  }

  /** Null if the node has never opened a session with this controller. */
  ms(nodeId: number): number | null {
    const node = this.#nodes.get(nodeId);
    if (node === undefined) return null;
    // A new session reports 0 until it has measured its round trip.
    return Math.min(MAX_ROUND_TRIP_MS, node.traffic.roundTripMs > 0 ? node.traffic.roundTripMs : node.earlierMs);
  }

  longestMs(nodes: readonly { readonly nodeId: number }[]): number {
    return nodes.reduce((longestMs, { nodeId }) => Math.max(longestMs, this.ms(nodeId) ?? 0), 0);
  }
}
