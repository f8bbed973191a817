export const RATES = [1_000, 5_000, 10_000, 20_000] as const;

export type Server = "Ottla" | "Kafka" | "Kafka, synced";
export type Figure =
  | `${"produced" | "consumed"}${"" | " with TLS"}`
  | `${"p50" | "p99"} at ${(typeof RATES)[number]}`
  | "failover"
  | "start"
  | "memory"
  | "test cluster";

/** One run of the whole benchmark, with a value for each round. */
export type Run = Readonly<Record<Server, Partial<Record<Figure, number[]>>>>;

export interface Recording {
  readonly machine: string;
  readonly commit: string;
  readonly kafkaVersion: string;
  readonly runs: readonly Run[];
}

/** The values of all rounds of these runs. */
export function valuesOf(runs: readonly Run[], server: Server, figure: Figure): number[] {
  return runs.flatMap((run) => run[server][figure] ?? []);
}
