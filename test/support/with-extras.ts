import { FOLDERS_WITH_EXTRAS, installExtras } from "../../scripts/support/extras.ts";

/** Vitest calls this before the first test of a project, so that no two workers install at the same time. */
export function setup(): void {
  for (const folder of FOLDERS_WITH_EXTRAS) if (folder !== "scripts") installExtras(folder);
}
