import { setTimeout as sleep } from "node:timers/promises";
import { escapeControlCharacters } from "@ottla/protocol";
import type { NodeConfig } from "@ottla/settings";
import { ownClient } from "../own-client.ts";

/** The banner waits this long for the controllers to try the store. */
const WAIT_MS = 1500;
const POLL_MS = 50;

/** The line of a start's banner about the backup, if there is one. It names the store as the backup's only once the cluster has it. */
export async function backupLine(config: NodeConfig, bootstrap: readonly string[], signal: AbortSignal): Promise<string[]> {
  const { remoteStorageUrl: url, remoteBackupIntervalMs: intervalMs } = config;
  if (url === "") return [];
  const line = (text: string): string[] => [`  backup     ${escapeControlCharacters(text)} (ottla backup status)`];
  const limit = AbortSignal.any([signal, AbortSignal.timeout(WAIT_MS)]);
  try {
    await using ottla = await ownClient(config, bootstrap, "ottla-start");
    for (; ; await sleep(POLL_MS, undefined, { signal: limit })) {
      const { problems, warnings, checkedMs } = await ottla.admin().describeBackup({ signal: limit });
      const trouble = problems[0]?.reason ?? warnings[0];
      if (trouble !== undefined) return line(`needs attention: ${trouble}`);
      if (checkedMs !== null) return line(`${url}, every ${intervalMs / 1000} s`);
    }
  } catch {
    // The store is slow, or the cluster admits only clients with credentials.
    return line(`not confirmed yet for ${url}`);
  }
}
