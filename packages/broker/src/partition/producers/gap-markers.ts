// Gives a gap the end markers that were lost with it, before an operator gives up its offsets ("Lost markers" in ADR 0012). Otherwise every
// reader of the log would end a transaction with the marker of its producer's next one.
import { type Disk, silentLogger } from "@ottla/host";
import type { Log } from "@ottla/log";
import { assert, type BatchHeader, encodeEndMarker, RECOVERED_MARKER_NUMBER, readEndMarker } from "@ottla/protocol";
import { ProducerSnapshotFiles, type Snapshot } from "./producer-snapshot-files.ts";
import { Producers } from "./producers.ts";
import { type GapOffsets, walkLog } from "./walk-log.ts";

const OFFLINE_PRODUCERS = 50_000;

/** A producer's transactional batches with no marker of it and no gap between them, so that they have one outcome. */
export interface TransactionPart {
  readonly producerId: number;
  readonly firstOffset: number;
  readonly lastOffset: number;
}

/** "in doubt": only an operator can tell. "open": no marker is known, and the next leader asks the controllers. */
export type PartState = Outcome | "in doubt" | "open";

export type Outcome = "committed" | "aborted";

interface Part extends TransactionPart {
  lastOffset: number;
  lastBatch: BatchHeader;
  /** The gaps between it and `next`. */
  readonly gaps: GapOffsets[];
  /** What the log has next of its producer: more records, a marker, or nothing. */
  next: Part | Outcome | null;
  /** What a snapshot from before the damage proves; "continued" if the transaction went on after the gaps. */
  saved?: Outcome | "continued" | undefined;
  /** Whether a snapshot after its last batch has its transaction open. */
  isOpenInSnapshot?: boolean;
}

interface Marker {
  readonly part: Part;
  readonly outcome: Outcome;
}

/** The end markers for the gaps of one log. */
export class GapMarkers {
  readonly #log: Log;
  readonly #snapshots: ProducerSnapshotFiles;
  readonly #parts: readonly Part[];

  private constructor(log: Log, snapshots: ProducerSnapshotFiles, parts: readonly Part[]) {
    this.#log = log;
    this.#snapshots = snapshots;
    this.#parts = parts;
  }

  /** Reads the whole log, which must not be in use. */
  static async find(log: Log, disk: Disk): Promise<GapMarkers> {
    const snapshots = new ProducerSnapshotFiles(disk, { withReserve: (write) => write() }, silentLogger, newestProducers);
    const parts = await partsBeforeGaps(log);
    for await (const snapshot of snapshots.usable(log))
      for (const part of parts) {
        part.saved ??= savedOutcome(snapshot, part);
        part.isOpenInSnapshot ||= isOpenIn(snapshot, part);
      }
    return new GapMarkers(log, snapshots, parts);
  }

  /** The parts that a gap follows, in the order of those gaps.
   * @param given outcomes from an operator, which go before those of a snapshot: an earlier release may have saved a guess */
  states(given: ReadonlyMap<TransactionPart, Outcome> = new Map()): Map<TransactionPart, PartState> {
    const states = new Map<TransactionPart, PartState>();
    for (const part of this.#parts.toReversed()) {
      const unsaved = part.next === null ? "open" : "in doubt";
      states.set(part, given.get(part) ?? (part.saved === "continued" ? stateAfter(part, states) : (part.saved ?? unsaved)));
    }
    return new Map([...states].reverse());
  }

  /**
   * Decides where the markers go, and changes nothing yet.
   * @param given as for {@link states}; no part may stay in doubt
   * @returns a function that writes them and gives up the other offsets, durably. If it is interrupted, {@link find} finds the rest
   * @throws Error if the gaps have fewer offsets than these outcomes need
   */
  plan(given: ReadonlyMap<TransactionPart, Outcome>, nowMs: number): () => Promise<void> {
    const markers = this.#neededMarkers(given);
    const byGap = placeMarkers(this.#log, markers);
    const contradicted = [...given.keys(), ...markers.map(({ part }) => part).filter(({ isOpenInSnapshot }) => isOpenInSnapshot)];
    return async () => {
      // A later snapshot has those transactions open or with another outcome, and would never see their markers.
      await this.#snapshots.removeAbove(this.#log, Math.min(...contradicted.map(({ lastOffset }) => lastOffset)));
      for (const [{ from }, placed] of byGap) await this.#log.fillGap(from, placed.map(encode));
      await this.#log.acceptLoss();
      if (this.#parts.length === 0) return;
      // Not every outcome needs a marker. With a snapshot of them, the operator is not asked again.
      const { producers } = await this.#snapshots.load(this.#log, nowMs);
      await this.#snapshots.save(this.#log, producers);
    };
  }

  /** A part needs a marker only if it would otherwise get another outcome. Its own was in the gap then, so there is an offset for it. */
  #neededMarkers(given: ReadonlyMap<TransactionPart, Outcome>): Marker[] {
    const states = this.states(given);
    return this.#parts.flatMap((part) => {
      const outcome = states.get(part);
      assert(outcome !== undefined && outcome !== "in doubt", `the transaction at offset ${part.firstOffset} has no outcome`);
      return outcome === "open" || outcome === stateAfter(part, states) ? [] : { part, outcome };
    });
  }
}

/** A state that keeps only its newest producers. A log may have had millions, and no broker's limit applies here. */
function newestProducers(): Producers {
  const producers = new Producers(() => {
    if (producers.size >= 2 * OFFLINE_PRODUCERS) producers.dropOldest(OFFLINE_PRODUCERS, 0);
  });
  return producers;
}

/** The state that a part has without a marker of its own. */
function stateAfter({ next }: Part, later: ReadonlyMap<TransactionPart, PartState>): PartState {
  if (next === null) return "open";
  return typeof next === "string" ? next : (later.get(next) ?? stateAfter(next, later));
}

async function partsBeforeGaps(log: Log): Promise<Part[]> {
  const found: Part[] = [];
  const open = new Map<number, Part>();
  await walkLog(log, log.startOffset, {
    onGap(gap) {
      for (const part of open.values()) if (part.gaps.push(gap) === 1) found.push(part);
    },
    onBatch(header, bytes) {
      const { producerId, baseOffset, lastOffset } = header;
      const part = open.get(producerId);
      if (header.isControl) {
        const marker = readEndMarker(header, bytes);
        if (part === undefined || marker === null) return;
        part.next = marker.committed ? "committed" : "aborted";
        open.delete(producerId);
      } else if (header.isTransactional && part?.gaps.length === 0) {
        part.lastOffset = lastOffset;
        part.lastBatch = header;
      } else if (header.isTransactional) {
        const next: Part = { producerId, firstOffset: baseOffset, lastOffset, lastBatch: header, gaps: [], next: null };
        if (part !== undefined) part.next = next;
        open.set(producerId, next);
      }
    },
  });
  return found;
}

function isOpenIn({ offset, producers }: Snapshot, { producerId, lastOffset }: Part): boolean {
  const openSince = producers.transactions.openSince(producerId);
  return offset > lastOffset && openSince >= 0 && openSince <= lastOffset;
}

function savedOutcome(snapshot: Snapshot, part: Part): Part["saved"] {
  const { offset, producers } = snapshot;
  const { producerId, firstOffset, lastOffset, gaps } = part;
  if (offset <= lastOffset || producers.unseenGaps.some(({ until }) => until > firstOffset)) return undefined;
  const { transactions } = producers;
  if (isOpenIn(snapshot, part)) return gaps.every(({ until }) => until <= offset) ? "continued" : undefined;
  return transactions.abortedWithin(lastOffset, lastOffset + 1).some((each) => each.producerId === producerId) ? "aborted" : "committed";
}

/** Puts each marker into the first of its part's gaps that has a free offset. Those that must come soonest choose first. */
function placeMarkers(log: Log, markers: readonly Marker[]): Map<GapOffsets, Marker[]> {
  const byGap = new Map<GapOffsets, Marker[]>();
  const lastChance = ({ part }: Marker): number => part.gaps.at(-1)?.until ?? 0;
  for (const marker of markers.toSorted((one, other) => lastChance(one) - lastChance(other))) {
    const gap = marker.part.gaps.find((each) => (byGap.get(each)?.length ?? 0) < each.until - each.from);
    if (gap === undefined)
      throw new Error(
        `More transactions would have ended in the gap after offset ${marker.part.lastOffset} of log ${log.name} than it has offsets. Check their outcomes. If one is still open, start the node until it has ended`,
      );
    byGap.set(gap, [...(byGap.get(gap) ?? []), marker]);
  }
  return byGap;
}

function encode({ part, outcome }: Marker): Uint8Array {
  const { producerId, producerEpoch, maxTimestamp: timestamp } = part.lastBatch;
  return encodeEndMarker({ committed: outcome === "committed", number: RECOVERED_MARKER_NUMBER }, { producerId, producerEpoch, timestamp });
}
