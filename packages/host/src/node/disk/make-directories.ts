import fs from "node:fs";
import path from "node:path";
import { hasCode } from "./errors.ts";

/**
 * Creates a directory and its missing parents. The option `recursive` of Node.js is not used, because it never returns where no directory
 * can be created, such as in /proc.
 * @param mode the mode of the new directories; by default only their owner has access
 */
export async function makeDirectories(directory: string, mode = 0o700): Promise<void> {
  const make = (): Promise<void> => fs.promises.mkdir(directory, { mode });
  try {
    await make().catch(async (error: unknown) => {
      if (!hasCode(error, "ENOENT") || path.dirname(directory) === directory) throw error;
      await makeDirectories(path.dirname(directory), mode);
      await make();
    });
  } catch (error) {
    const found = await fs.promises.stat(directory).catch(() => null);
    if (found?.isDirectory() !== true) throw error;
  }
}
