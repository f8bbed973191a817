import { execFile } from "node:child_process";
import { copyFile, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { ManualSteps } from "../support/manual-steps.ts";
import { runRestoreDrill } from "../support/restore-drill.ts";
import { type Compose, composeCommand, project } from "./compose.ts";

const run = promisify(execFile);

/** Backs up the running cluster of docker-compose.yml and restores it, with the commands of the manual.
 * @returns what was compared */
export async function runRestore(compose: Compose, manual: ManualSteps, group: string): Promise<string> {
  // The commands write files beside docker-compose.yml.
  const cwd = await mkdtemp(join(tmpdir(), "ottla-compose-"));
  const follow = async (page: string, heading: string): Promise<void> => {
    const script = `docker-compose() { command ${composeCommand().join(" ")} "$@" </dev/null; }\n${manual.script(page, heading)}`;
    await run("bash", ["-c", script], { cwd, env: { ...process.env, COMPOSE_PROJECT_NAME: project } });
  };
  try {
    await copyFile(new URL("../../docker-compose.yml", import.meta.url), join(cwd, "docker-compose.yml"));
    return await runRestoreDrill({
      bootstrap: compose.bootstrap,
      group,
      turnOnBackup: () => follow("docker.md", "Backup"),
      restore: () => follow("restore-containers.md", "Docker Compose"),
      command: (...args) => compose.exec(1, "ottla", ...args),
    });
  } finally {
    await rm(cwd, { recursive: true });
  }
}
