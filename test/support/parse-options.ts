import { parseArgs, type ParseArgsConfig } from "node:util";
import { messageOf } from "@ottla/host";

/** Reads a command's options. Ends the process with a message if one is unknown or lacks its value. */
export function parseOptions<const Options extends NonNullable<ParseArgsConfig["options"]>>(
  usage: string,
  options: Options,
): ReturnType<typeof parseArgs<{ options: Options }>>["values"] {
  try {
    return parseArgs({ options }).values;
  } catch (error) {
    console.error(`${messageOf(error)}\n${usage}`);
    process.exit(2);
  }
}
