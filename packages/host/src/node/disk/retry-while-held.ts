import { delay, nodeClock } from "@ottla/runtime";

const TRIES = process.platform === "win32" ? 10 : 1;
const PAUSE_MS = 100;

/**
 * On Windows, retries `run` for about a second while another process has one of its files open, such as an indexer or a process that was
 * just killed. Elsewhere `run` is tried once. Needed for LevelDB, which opens its files itself.
 */
export async function retryWhileHeld<T>(run: () => Promise<T>, isHeld: (error: unknown) => boolean): Promise<T> {
  for (let retriesLeft = TRIES - 1; ; retriesLeft--) {
    try {
      return await run();
    } catch (error) {
      if (retriesLeft === 0 || !isHeld(error)) throw error;
    }
    await delay(nodeClock, PAUSE_MS);
  }
}
