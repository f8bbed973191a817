import type { Programs } from "../../rigs/programs.ts";
import type { Applications } from "./applications.ts";
import type { Cluster } from "./clusters.ts";

/** One run of the suite. */
export interface Move {
  readonly kafka: Cluster;
  readonly ottla: Cluster;
  readonly programs: Programs;
  readonly applications: Applications;
  readonly kills: number;
  readonly seed: number;
  /** Those that move to Ottla; all by default. */
  readonly topics?: readonly string[];
}

export function print(line: string): void {
  console.log(`${process.uptime().toFixed(0).padStart(4)} s  ${line}`);
}
