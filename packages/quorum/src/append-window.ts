import { AdaptiveWindow, type Clock } from "@ottla/host";
import type { AppendWindow } from "./raft/index.ts";

const MAX_IN_FLIGHT_BYTES = 4 << 20;

/** Creates the window of one follower, which follows the rate at which the follower acknowledges. */
export function newAppendWindow(clock: Clock): AppendWindow {
  const window = new AdaptiveWindow({ maxBytes: MAX_IN_FLIGHT_BYTES });
  return {
    get limitBytes() {
      return window.limitBytes;
    },
    begin(bytes) {
      const transfer = window.begin(bytes, clock.monotonicMs());
      return { onAcknowledged: () => window.complete(transfer, clock.monotonicMs()), onLost: () => window.abandon(transfer) };
    },
  };
}
