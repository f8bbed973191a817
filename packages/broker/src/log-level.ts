import type { Logger } from "@ottla/host";

/** Kafka's names of the log levels, from the most verbose to the least. Ottla writes no entries at TRACE or FATAL. */
export const logLevelNames = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"] as const;
export type LogLevelName = (typeof logLevelNames)[number];

type Method = Exclude<keyof Logger, "child">;
const levelOfMethod: Readonly<Record<Method, LogLevelName>> = { debug: "DEBUG", info: "INFO", warn: "WARN", error: "ERROR" };

/**
 * The log level of a node, which an operator can change while the node runs. Until the first change, the logger that the node was given
 * decides what is logged. That logger may belong to an application that embeds the node, so its own level is never changed.
 */
export class LogLevel {
  /** The logger for the node. It follows this level, and so do its children, whenever they were created. */
  readonly logger: Logger;
  readonly #given: Logger;
  readonly #configured: string;
  #changedTo: LogLevelName | null = null;

  /** @param configured the setting log.level, which is reported if `given` does not tell its level as pino does */
  constructor(given: Logger, configured: string) {
    this.#given = given;
    this.#configured = configured;
    this.logger = this.#following(given);
  }

  get name(): LogLevelName {
    if (this.#changedTo !== null) return this.#changedTo;
    const level = "level" in this.#given && typeof this.#given.level === "string" ? this.#given.level : this.#configured;
    // Kafka has no name for the level "silent", and FATAL has the same effect here.
    return logLevelNames.find((name) => name === level.toUpperCase()) ?? "FATAL";
  }

  change(name: LogLevelName): void {
    // This entry is written at any level, because it explains why other entries appear or are missing from here on.
    unfiltered(this.#given).info({}, `The log level changes from ${this.name} to ${name}, until the node restarts`);
    this.#changedTo = name;
  }

  #following(target: Logger): Logger {
    let verbose: Logger | null = null;
    const log = (method: Method, fields: object, message: string): void => {
      if (this.#changedTo === null) return target[method](fields, message);
      if (logLevelNames.indexOf(levelOfMethod[method]) < logLevelNames.indexOf(this.#changedTo)) return;
      verbose ??= unfiltered(target);
      verbose[method](fields, message);
    };
    return {
      debug: (fields, message) => log("debug", fields, message),
      info: (fields, message) => log("info", fields, message),
      warn: (fields, message) => log("warn", fields, message),
      error: (fields, message) => log("error", fields, message),
      child: (fields) => this.#following(target.child(fields)),
    };
  }
}

/** A logger with the same destination and fields that drops no entry. In pino, the level of a child does not affect its parent. */
function unfiltered(logger: Logger): Logger {
  const child = logger.child({});
  if ("level" in child) child.level = "debug";
  return child;
}
