import path from "node:path";

/** File names that Windows cannot use: device names, even with an extension, and names with a trailing dot, which it strips. */
const RESERVED = /^(con|prn|aux|nul|com\d|lpt\d)(\.|$)|\.$/i;

/** The directory for the states of a program. On Windows, a reserved name is wrapped in percent signs.
 * @param program the id of the program, which contains only characters that are valid in a topic name */
export function programDirectory(parent: string, program: string, platform: NodeJS.Platform = process.platform): string {
  return path.join(parent, platform === "win32" && RESERVED.test(program) ? `%${program}%` : program);
}
