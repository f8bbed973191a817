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

/** Each row shows the round with the median lead, so that the lead is the quotient of its figures. It is above 1 where Ottla is better. */
export function headlineTable({ runs, kafkaVersion }: Recording): string {
  const text = (value: number): string => value.toLocaleString("en-US", { maximumSignificantDigits: 3 });
  const leadText = (lead: number): string => lead.toLocaleString("en-US", { minimumSignificantDigits: 2, maximumSignificantDigits: 2 });
  const rows = ROWS.map(([label, figure, peer]) => {
    const [ours = [], theirs] = [runs.Ottla[figure], runs[peer][figure]];
    if (theirs === undefined) return `| ${label} | ${text(median(ours))} | | |`;
    const isMoreBetter = figure === "produced" || figure === "consumed";
    const rounds = ours
      .map((our, round) => ({ our, their: theirs[round] ?? Number.NaN }))
      .map(({ our, their }) => ({ our, their, lead: isMoreBetter ? our / their : their / our }))
      .toSorted((one, other) => one.lead - other.lead);
    const middle = rounds[Math.floor((rounds.length - 1) / 2)];
    if (middle === undefined) throw new Error(`The recording has no figure "${figure}"; measure again`);
    const leads = rounds.map(({ lead }) => lead);
    const range = `${leadText(Math.min(...leads))}–${leadText(Math.max(...leads))}`;
    return `| ${label} | ${text(middle.our)} | ${text(middle.their)} | ${leadText(middle.lead)}x (${range}) |`;
  });
  return [`| | Ottla | Kafka ${kafkaVersion} | Ottla's lead (range) |`, "|---|--:|--:|--:|", ...rows].join("\n");
}
