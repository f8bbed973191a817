import { messageOf } from "@ottla/runtime";

/** Loads LevelDB, which is a native add-on. */
export async function loadLevel(): Promise<typeof import("level")> {
  try {
    return await import("level");
  } catch (error) {
    const advice = 'If this program is bundled, mark the package "level" as external and install it beside the bundle';
    throw new Error(`Cannot load LevelDB. ${advice}. Cause: ${messageOf(error).trim()}`, { cause: error });
  }
}
