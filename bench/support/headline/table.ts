import { median } from "../report.ts";
import { type Figure, type Recording, type Run, type Server, valuesOf } from "./recording.ts";

type Row = readonly [label: string, figure: Figure, peer: Server];

// Any row may be left out, so each label stands alone.
const ROWS: readonly Row[] = [
  ["kcat produces, records/s", "produced", "Kafka"],
  ["kcat produces and Kafka syncs too, records/s", "produced", "Kafka, synced"],
  ["kcat consumes a backlog, records/s", "consumed", "Kafka"],
  ["Median latency at 5,000 records/s, ms", "p50 at 5000", "Kafka"],
  ["Median latency when Kafka syncs too, ms", "p50 at 5000", "Kafka, synced"],
  ["p99 latency at 5,000 records/s, ms", "p99 at 5000", "Kafka"],
  ["p99 latency when Kafka syncs too, ms", "p99 at 5000", "Kafka, synced"],
  ["A producer's pause when its leader is killed, ms", "failover", "Kafka"],
  ["One node with TLS: kcat produces and Kafka syncs too, records/s", "produced with TLS", "Kafka, synced"],
  ["One node with TLS: kcat consumes, records/s", "consumed with TLS", "Kafka, synced"],
  ["One node: from its start to the first record, ms", "start", "Kafka"],
  ["One node: idle memory, MB", "memory", "Kafka"],
  ["`@ottla/test` starts three brokers, ms", "test cluster", "Kafka"],
];

/** Two runs agree if the larger value is at most this multiple of the smaller one. */
const AGREEMENT = 1.2;

/** The README's table. It has only the rows on which both runs of the benchmark agree, and each figure is the mean of their medians. */
export function agreedTable({ runs, kafkaVersion }: Recording): string {
  const rows = ROWS.filter((row) => isAgreed(runs, row)).map((row) => [row[0], ...textsOf(cellsOf(runs, row))]);
  return table(["", "Ottla", `Kafka ${kafkaVersion}`, "Ottla's lead"], rows);
}

/** Every row, with the medians of each run. */
export function runsTable({ runs, kafkaVersion }: Recording): string {
  const rows = ROWS.map((row) => {
    const byRun = runs.map((run) => textsOf(cellsOf([run], row)));
    const cells = [0, 1, 2].map((column) => byRun.flatMap((texts) => texts[column] || []).join(" / "));
    return [row[0], ...cells, isAgreed(runs, row) ? "yes" : "no"];
  });
  return table(["First run / second run", "Ottla", `Kafka ${kafkaVersion}`, "Ottla's lead", "Agree"], rows);
}

/** Ottla's median, and if the row has a peer, its median and the lead. The lead is above 1 where Ottla is better. */
function cellsOf(runs: readonly Run[], [, figure, peer]: Row): number[] {
  // The median of all rounds together could give a lead that no run has had.
  const figureOf = (server: Server): number => runs.reduce((sum, run) => sum + median(valuesOf([run], server, figure)), 0) / runs.length;
  const ours = figureOf("Ottla");
  if (Number.isNaN(ours)) throw new Error(`The recording has no figure "${figure}"; measure again`);
  const theirs = figureOf(peer);
  if (Number.isNaN(theirs)) return [ours];
  return [ours, theirs, /^(produced|consumed)/.test(figure) ? ours / theirs : theirs / ours];
}

function isAgreed(runs: readonly Run[], row: Row): boolean {
  const byRun = runs.map((run) => cellsOf([run], row));
  return byRun.every((one) => byRun.every((other) => one.every((value, column) => value <= AGREEMENT * (other[column] ?? 0))));
}

function textsOf([ours, theirs, lead]: readonly number[]): string[] {
  const text = (value?: number): string => value?.toLocaleString("en-US", { maximumSignificantDigits: 3 }) ?? "";
  const leadText = lead?.toLocaleString("en-US", { minimumSignificantDigits: 2, maximumSignificantDigits: 2 });
  return [text(ours), text(theirs), leadText === undefined ? "" : `${leadText}x`];
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`.replaceAll("  ", " ");
  return [line(head), `|---|${"--:|".repeat(head.length - 1)}`, ...rows.map(line)].join("\n");
}
