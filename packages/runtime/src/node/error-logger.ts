import { type Logger, silentLogger } from "../logger.ts";

/** What a terminal interprets instead of showing it. Messages quote names and errors that other clients have chosen. */
const CONTROL_CHARACTERS = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/** A line break stays, because errors may have several lines. The next line is indented, so that it cannot pass for another warning. */
function escaped(character: string): string {
  return character === "\n" ? "\n  " : `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

/** The default logger, for programs that pass no logger: it reports errors as process warnings and drops everything else. */
export const errorLogger: Logger = {
  ...silentLogger,
  error: (_, message) => process.emitWarning(message.replace(CONTROL_CHARACTERS, escaped), "OttlaWarning"),
  child: () => errorLogger,
};
