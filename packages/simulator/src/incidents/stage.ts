import type { Site } from "./site.ts";
import type { Workload } from "./workload.ts";
import type { World } from "./world.ts";

/** What an incident acts on. */
export interface Stage {
  readonly world: World;
  readonly workload: Workload;
  /** The cluster that the workload uses. A restore replaces it. */
  site: Site;
}
