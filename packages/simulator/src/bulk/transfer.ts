import { type Random, SeededRandom } from "@ottla/host";
import { drawSlowLink, type LinkChoice, type SlowLink } from "../cluster/link-scenario.ts";
import { pick, sample } from "../pick.ts";

export const transferKinds = [
  "produce",
  "consume",
  "replicate",
  "follower",
  "controller-log",
  "controller-snapshot",
  "tiered-read",
  "mirror",
] as const;

export type TransferKind = (typeof transferKinds)[number];

const TRANSFERS_PER_SEED = 2;
/** These two bound the processor time and the memory of a transfer. */
const MAX_BYTES = 16_000_000;
const MAX_RECORDS = 4_000;
const MIN_RECORDS = 4;

/** Bulk work behind one slow link. */
export interface Transfer {
  readonly kind: TransferKind;
  readonly link: SlowLink;
  /** What the clients behind the link speak. */
  readonly transport: "grpc" | "kafka";
  readonly records: number;
  readonly recordBytes: number;
  readonly partitions: number;
  /** How many producers or consumers share the link. */
  readonly clients: number;
  /** A sudden drop of the bandwidth to `1 / factor`, once the link has carried `afterShare` of the useful bytes; null for none. */
  readonly drop: { readonly factor: number; readonly afterShare: number } | null;
  /** Whether the connections of a node that catches up are reset on the way. */
  readonly hasResets: boolean;
}

export interface TransferOptions {
  readonly seed: number;
  readonly links?: LinkChoice;
  readonly transport?: Transfer["transport"];
  /** The kinds of bulk transfers to draw from; all when absent. */
  readonly transfers?: readonly TransferKind[];
}

/** Draws from a stream of its own, so that the transfers depend on nothing but these options. */
export function drawTransfers(options: TransferOptions): Transfer[] {
  const random = new SeededRandom(options.seed ^ 0xb01c).fork();
  return sample(random, options.transfers ?? transferKinds, TRANSFERS_PER_SEED).map((kind) => drawTransfer(random, kind, options));
}

function drawTransfer(random: Random, kind: TransferKind, { links = "slow", transport }: TransferOptions): Transfer {
  const link = drawSlowLink(random, links === "fast" ? "slow" : links);
  const bytes = Math.min(MAX_BYTES, link.bytesPerSecond * pick(random, [8, 15, 40]));
  const recordBytes = Math.max(pick(random, [100, 1_000, 20_000, 200_000, 990_000]), Math.ceil(bytes / MAX_RECORDS));
  const drawnTransport = pick(random, ["grpc", "kafka"]);
  return {
    kind,
    link,
    transport: transport ?? drawnTransport,
    records: Math.max(MIN_RECORDS, Math.floor(bytes / recordBytes)),
    recordBytes,
    partitions: pick(random, [1, 3, 12]),
    clients: pick(random, [1, 1, 2, 6]),
    drop: random.below(3) === 0 ? { factor: pick(random, [3, 10]), afterShare: (10 + random.below(60)) / 100 } : null,
    hasResets: random.below(2) === 0,
  };
}
