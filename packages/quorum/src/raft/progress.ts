import { leadershipOf, type Core } from "./core.ts";
import type { AppendInFlight, AppendWindow, Voter } from "./types.ts";

/** What a leader knows about one follower, which is a voter or a learner. */
export interface Progress {
  readonly peer: Voter;
  /** The last entry that the follower is known to have on disk. It never decreases. */
  matchIndex: number;
  /** The next entry to send; greater than matchIndex. */
  nextIndex: number;
  /**
   * `probe`: the leader searches for the last common entry, with empty appends. `replicate`: appends are sent without waiting for
   * answers. `snapshot`: the follower needs entries that were trimmed, and gets none until it has a snapshot.
   */
  state: "probe" | "replicate" | "snapshot";
  /** In state `probe`: whether the probe was sent. Each heartbeat repeats it. */
  probeSent: boolean;
  /** The round (`Leadership.round`) in which the leader last began to probe. A refusal from an earlier round is outdated. */
  probeRound: number;
  /** How many appends were refused since the last success. */
  refusals: number;
  /** Whether entries for this follower are being read from disk. No entries are sent until they are loaded. */
  loading: boolean;
  /** In state `replicate`: the appends that are not acknowledged yet, in order. */
  readonly inFlight: { readonly lastIndex: number; readonly bytes: number; readonly append: AppendInFlight }[];
  /** The sum of bytes in `inFlight`. */
  inFlightBytes: number;
  readonly window: AppendWindow;
  /** Ticks since the follower last answered in this term, or confirmed bytes of entries or of a snapshot that are on their way. */
  silentTicks: number;
  /** The latest heartbeat round (`Leadership.round`) that the follower has answered. */
  round: number;
  /**
   * Set when the follower seems to lack entries that it had acknowledged. `matchIndex` is what it had acknowledged by then, and `round` is
   * the heartbeat round that was started to check. A reply to an earlier round may just be delayed, so only a reply to this round or a
   * later one confirms the loss.
   */
  suspectedLoss: { readonly round: number; readonly matchIndex: number } | null;
  /** The highest commit index that the follower can know from the messages sent to it. */
  commitSent: number;
}

export function newProgress(peer: Voter, nextIndex: number, silentTicks: number, window: AppendWindow): Progress {
  return {
    peer,
    matchIndex: 0,
    nextIndex,
    state: "probe",
    probeSent: false,
    probeRound: 0,
    refusals: 0,
    loading: false,
    inFlight: [],
    inFlightBytes: 0,
    window,
    silentTicks,
    round: 0,
    suspectedLoss: null,
    commitSent: 0,
  };
}

/**
 * Called when the follower lacks the entry before the appended ones. Moves `nextIndex` back to just after the follower's hint. Repeated
 * refusals go back a further 1, 3, 7, … entries, so that few round trips find the last common entry even in long logs.
 * @param hintIndex the highest entry that may be common, according to the follower
 */
export function onAppendRefused(core: Core, progress: Progress, hintIndex: number): void {
  const backoff = 2 ** Math.min(progress.refusals, 30) - 1;
  progress.refusals++;
  startProbing(core, progress, Math.max(core.entries.firstSendableIndex, Math.min(hintIndex + 1, progress.nextIndex) - backoff));
}

/** Stops sending entries until the follower has got a snapshot, because it needs entries that were trimmed. */
export function awaitSnapshot(core: Core, progress: Progress): void {
  startProbing(core, progress, progress.nextIndex);
  progress.state = "snapshot";
}

/** Starts to search for the last common entry, from `nextIndex` downwards. The probe finds out which appends in flight arrive. */
export function startProbing(core: Core, progress: Progress, nextIndex: number): void {
  progress.state = "probe";
  progress.probeSent = false;
  progress.nextIndex = Math.max(nextIndex, progress.matchIndex + 1);
  progress.probeRound = ++leadershipOf(core).round;
  for (const { append } of progress.inFlight.splice(0)) append.onLost();
  progress.inFlightBytes = 0;
}

/** Called when the follower has everything up to `matchIndex` on disk. */
export function onAppendAcknowledged(progress: Progress, matchIndex: number): void {
  progress.refusals = 0;
  progress.matchIndex = Math.max(progress.matchIndex, matchIndex);
  progress.nextIndex = Math.max(progress.nextIndex, progress.matchIndex + 1);
  let first = progress.inFlight[0];
  while (first !== undefined && first.lastIndex <= progress.matchIndex) {
    progress.inFlightBytes -= first.bytes;
    first.append.onAcknowledged();
    progress.inFlight.shift();
    first = progress.inFlight[0];
  }
}

/** Called when entries up to `lastIndex` were sent in state `replicate`. */
export function onAppendSent(progress: Progress, lastIndex: number, bytes: number): void {
  progress.nextIndex = lastIndex + 1;
  progress.inFlight.push({ lastIndex, bytes, append: progress.window.begin(bytes) });
  progress.inFlightBytes += bytes;
}
