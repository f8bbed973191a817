import type { Logger } from "@ottla/host";
import { escapeControlCharacters } from "@ottla/protocol";
import type { NodeConfig } from "@ottla/settings";
import { pino } from "pino";
import type { Terminal } from "./terminal.ts";

/** Creates the node's logger, which writes to standard error: short readable lines on a terminal, otherwise JSON lines. */
export function createLogger(config: NodeConfig, terminal: Terminal): Logger {
  const options = { level: config.logLevel, base: { nodeId: config.nodeId } };
  return pino(options, { write: terminal.interactive ? (line) => terminal.error(readable(line)) : (line) => terminal.error(line) });
}

/** The names of pino's numeric log levels. */
const levels = new Map([
  [20, "debug"],
  [30, "info"],
  [40, "WARN"],
  [50, "ERROR"],
  [60, "FATAL"],
]);
/** The fields that have a fixed place in a readable line, or are left out. All others are appended as name=value. */
const standardFields = new Set(["level", "time", "nodeId", "msg", "part", "err"]);

/** Turns a JSON log line into `time level part: message (cause) name=value…`. `part` is the component of the node that logged it. */
function readable(line: string): string {
  const entry: unknown = JSON.parse(line);
  if (typeof entry !== "object" || entry === null) return line;
  const { level, time, msg, part, err } = entry as Record<string, unknown>;
  const who = typeof part === "string" ? `${part}: ` : "";
  const rest = Object.entries(entry).flatMap(([key, value]) =>
    standardFields.has(key) ? [] : [` ${key}=${typeof value === "string" ? value : JSON.stringify(value)}`],
  );
  const cause = typeof err === "object" && err !== null && "message" in err ? ` (${String(err.message)})` : "";
  // A line break in a name must not begin what looks like another entry.
  const text = escapeControlCharacters(`${who}${String(msg)}${cause}${rest.join("")}`);
  return `${new Date(Number(time)).toISOString().slice(11, 23)} ${levels.get(Number(level)) ?? String(level)} ${text}\n`;
}
