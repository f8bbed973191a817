import { DiskError, type MemoryHost, type SeededRandom } from "@ottla/host";
import { DATA_DIRECTORY } from "../machine/machine.ts";

interface StoredData {
  readonly files: { readonly path: string; readonly size: number }[];
  /** The directories of simulated LevelDB stores. */
  readonly stores: string[];
}

/**
 * Flips one or two random bits under the data directory of a simulated node: each in a non-empty file, or in a value of a key-value store.
 * In a segment file, one flip in four makes the whole sector unreadable instead.
 * @returns the paths of the damaged files
 */
export async function flipBits({ disk, stores }: MemoryHost, random: SeededRandom): Promise<string[]> {
  const damaged: string[] = [];
  if (!(await disk.exists(DATA_DIRECTORY))) return damaged;
  const found: StoredData = { files: [], stores: [] };
  await collect(disk, DATA_DIRECTORY, found);
  for (let count = 1 + random.below(2); count > 0; count -= 1) {
    const store = found.stores[random.below(Math.max(1, found.stores.length))];
    if (store !== undefined && random.below(4) === 0) {
      const valueSizes = stores.sizes(store);
      const index = random.below(Math.max(1, valueSizes.length));
      const size = valueSizes[index] ?? 0;
      if (size > 0) stores.flipBit(store, index, random.below(size));
      continue;
    }
    const chosen = found.files[random.below(Math.max(1, found.files.length))];
    if (chosen === undefined) continue;
    const [at, bit] = [random.below(chosen.size), random.below(8)];
    if (bit < 2 && chosen.path.endsWith(".log")) disk.makeUnreadable(chosen.path, at);
    else disk.flipBit(chosen.path, at, bit);
    damaged.push(chosen.path);
  }
  return damaged;
}

async function collect(disk: MemoryHost["disk"], directory: string, found: StoredData): Promise<void> {
  for (const name of await disk.list(directory)) {
    const path = `${directory}/${name}`;
    try {
      const file = await disk.open(path, "read");
      const size = await file.size();
      await file.close();
      // LevelDB keeps a file of this name in the directory of each store.
      if (name === "CURRENT") found.stores.push(directory);
      else if (size > 0) found.files.push({ path, size });
    } catch (error) {
      if (!(error instanceof DiskError && error.code === "EISDIR")) throw error;
      await collect(disk, path, found);
    }
  }
}
