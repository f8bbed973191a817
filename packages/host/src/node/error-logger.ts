import { type Logger, silentLogger } from "../logger.ts";

/** The default logger, for programs that pass no logger: it reports errors as process warnings and drops everything else. */
export const errorLogger: Logger = {
  ...silentLogger,
  error: (_, message) => process.emitWarning(message, "OttlaWarning"),
  child: () => errorLogger,
};
