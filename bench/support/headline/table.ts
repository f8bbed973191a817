import { median } from "../report.ts";
import type { Figure, Recording, Server } from "./measure.ts";

const ROWS: readonly (readonly [label: string, figure: Figure, peer: Server])[] = [
  ["kcat produces, records/s", "produced", "Kafka"],
  ["The same when Kafka syncs too", "produced", "Kafka, synced"],
  ["kcat consumes a backlog, records/s", "consumed", "Kafka"],
  ["p99 latency of librdkafka at 5,000 records/s, ms", "p99 at 5000", "Kafka"],
  ["The same when Kafka syncs too", "p99 at 5000", "Kafka, synced"],
  ["A producer's pause when its leader is killed, ms", "failover", "Kafka"],
  ["One node: from its start to the first record, ms", "start", "Kafka"],
  ["One node: idle memory, MB", "memory", "Kafka"],
  ["`@ottla/test` starts three brokers, ms", "test cluster", "Kafka"],
];

/** Each ratio is taken within a round, and is above 1 where Ottla is better. */
export function headlineTable({ runs, kafkaVersion }: Recording): string {
  const text = (value: number, digits = 2): string => value.toLocaleString("en-US", { maximumSignificantDigits: digits });
  const rows = ROWS.map(([label, figure, peer]) => {
    const [ours = [], theirs] = [runs.Ottla[figure], runs[peer][figure]];
    const start = `| ${label} | ${text(median(ours), 3)} |`;
    if (theirs === undefined) return `${start} | |`;
    const ratios = ours.map(
      (value, round) => (value / (theirs[round] ?? Number.NaN)) ** (figure === "produced" || figure === "consumed" ? 1 : -1),
    );
    return `${start} ${text(median(theirs), 3)} | ${text(median(ratios))}x (${text(Math.min(...ratios))}–${text(Math.max(...ratios))}) |`;
  });
  return [`| | Ottla | Kafka ${kafkaVersion} | Ottla's lead (range) |`, "|---|--:|--:|--:|", ...rows].join("\n");
}
