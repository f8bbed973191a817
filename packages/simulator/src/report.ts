import type { TransferOptions } from "./bulk/transfer.ts";
import type { CheckedHistory } from "./final-check.ts";
import type { RecoveryTime } from "./measurements/liveness.ts";
import { type Scenario, type ScenarioOptions } from "./scenario.ts";

/** The options of one run of the cluster simulator. */
export interface SimulationOptions extends ScenarioOptions, TransferOptions {
  /** How many programs change the schema registry; none by default. */
  readonly registrars?: number;
  /** Whether to run only the incidents, with which a run with an object store ends; false by default. */
  readonly incidents?: boolean;
  /** Whether to run only the bulk transfers, with which a run with slow links ends; false by default. */
  readonly bulk?: boolean;
  /** The indexes in `scenario.faults` of the faults to skip. */
  readonly without?: ReadonlySet<number>;
  readonly keepHistory?: boolean;
  /** Whether to keep the log lines of all nodes and the events of the scenario. */
  readonly listen?: boolean;
}

export interface SimulationReport {
  readonly seed: number;
  readonly scenario: Scenario;
  /** The problems that were found, in order; empty for a good run. */
  readonly findings: readonly { readonly kind: string; readonly text: string }[];
  /** A hash of everything that was sent over the network, and when. Two runs of the same seed must have the same one. */
  readonly hash: string;
  /** How many events the virtual clock has run. */
  readonly steps: number;
  readonly virtualMs: number;
  /** The numbers of records that were acknowledged, sent and read, and the number of network frames. */
  readonly acknowledged: number;
  readonly sent: number;
  readonly read: number;
  readonly frames: number;
  /** The measured recovery times. */
  readonly figures: readonly RecoveryTime[];
  /** What nodes logged and what happened to them, in order; only with `listen`. */
  readonly lines: readonly string[];
  /** How often client programs got each error, by its text. */
  readonly errors: ReadonlyMap<string, number>;
  /** The history of the run; null unless `keepHistory` was set and the run completed. */
  readonly history: CheckedHistory | null;
}
