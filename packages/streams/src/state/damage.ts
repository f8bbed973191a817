import path from "node:path";
import { type Codecs, type Disk, DiskError, messageOf, readWhole } from "@ottla/host";
import { isTableIntact, liveTableNumbers } from "./level-files.ts";

/** Files of the local state are missing or corrupt. The state has to be restored from the cluster. */
export class DamagedStateError extends Error {
  override readonly name = "DamagedStateError";

  constructor(cause: unknown) {
    super(`The state is damaged: ${messageOf(cause)}`, { cause });
  }
}

/** Error codes that indicate missing or corrupt files, as opposed to problems such as too many open files. */
const damageCodes: ReadonlySet<string> = new Set(["LEVEL_CORRUPTION", "LEVEL_IO_ERROR", "ENOENT", "EINVAL", "EIO"]);

export function isDamage(error: unknown): boolean {
  return error instanceof DiskError && damageCodes.has(error.code);
}

/** Looks for corruption that LevelDB would notice only after it has opened the store, or never.
 * @returns a description of the damage; null if none is found */
export async function findDamage(
  { disk, codecs }: { readonly disk: Disk; readonly codecs: Codecs },
  directory: string,
): Promise<string | null> {
  const names = (await disk.exists(directory)) ? await disk.list(directory) : [];
  const current = await readWhole(disk, path.join(directory, "CURRENT"));
  // Without CURRENT, LevelDB would create an empty store and replay only its latest log.
  if (current === null) return names.some((name) => /^\d+\.(ldb|log)$/.test(name)) ? "the file CURRENT is missing" : null;
  // CURRENT contains the name of the manifest, and the manifest lists the numbers of the live table files, such as 000005.ldb.
  const name = Buffer.from(current).toString().trim();
  const manifest = /^MANIFEST-\d+$/.test(name) ? await readWhole(disk, path.join(directory, name)) : null;
  const tables = manifest === null ? [] : liveTableNumbers(manifest); // LevelDB itself reports a missing manifest
  for (const number of tables) {
    const name = `${String(number).padStart(6, "0")}.ldb`;
    const bytes = await readWhole(disk, path.join(directory, name));
    if (bytes !== null && !(await isTableIntact(bytes, codecs))) return `the file ${name} is corrupt`;
  }
  return null;
}
