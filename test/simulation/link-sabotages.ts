import type { SimulationOptions } from "@ottla/simulator";
import type { Edit } from "../support/edited-source.ts";

type Transfers = NonNullable<SimulationOptions["transfers"]>;

/** Edits that each break a part of the rule for slow links. They are noticed in the bulk transfers of a seed. */
export const linkSabotages = {
  /** N1, N2: only a whole message counts as progress. */
  "time-whole-messages": [
    { file: "packages/runtime/src/session-pair.ts", intact: "(bytes) => this.other?.onPart(bytes),", broken: "() => {}," },
  ],
  /** N1: the window keeps its first size, however much the link carries. */
  "keep-the-window-small": [
    {
      file: "packages/runtime/src/adaptive-window.ts",
      intact: "Math.min(this.#maxBytes, Math.max(this.#minBytes, limitBytes))",
      broken: "this.#minBytes",
    },
  ],
  /** N1, N2: the chunks of all partitions take turns, so that a follower gets no whole batch until the end. */
  "interleave-chunks": [
    { file: "packages/broker/src/replication/leader/sender.ts", intact: "if (keepsTurn(piece))", broken: "if (false)" },
  ],
  /** N2: a snapshot begins again after its connection has broken. */
  "restart-a-snapshot": [
    {
      file: "packages/quorum/src/snapshot/snapshots.ts",
      intact: "if (previous?.peer.directoryId === peer.directoryId)",
      broken: "if (previous?.isInterrupted === false)",
    },
  ],
} satisfies Record<string, readonly Edit[]>;

/** The transfers in which each of these is noticed soon. */
export const sabotageTransfers: Partial<Record<string, Transfers>> = {
  "time-whole-messages": ["consume", "produce"],
  "keep-the-window-small": ["consume", "replicate"],
  "interleave-chunks": ["follower"],
  "restart-a-snapshot": ["controller-snapshot"],
} satisfies Record<keyof typeof linkSabotages, Transfers>;

export const LINK_SABOTAGES = Object.keys(linkSabotages) as (keyof typeof linkSabotages)[];
