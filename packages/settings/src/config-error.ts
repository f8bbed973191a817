import { withoutCredentials } from "@ottla/protocol";
import { HIDDEN } from "./secret.ts";

export interface ConfigProblem {
  /** The name of the setting, such as `log.segment.bytes`. */
  readonly name: string;
  readonly value: string;
  /** `server.properties line 3`, `environment variable OTTLA_LOG_SEGMENT_BYTES`, `flag --log.segment.bytes`, `default` */
  readonly source: string;
  /** What is wrong, which values are allowed, and how to fix it. */
  readonly text: string;
}

/** The configuration is invalid. The error lists all problems at once. */
export class ConfigError extends Error {
  override readonly name = "ConfigError";
  readonly problems: readonly ConfigProblem[];

  constructor(found: readonly ConfigProblem[]) {
    const problems = found.map(hideCredentials);
    const lines = problems.map(({ name, value, source, text }) => `${name}=${value} (${source}) ${text}`);
    super(
      problems.length === 1
        ? `Configuration error: ${lines.join("")}`
        : `${problems.length} configuration errors:\n${lines.map((line) => `  ${line}`).join("\n")}`,
    );
    this.problems = problems;
  }
}

/** Any setting may get a value with credentials by mistake, and the text of the problem may quote parts of that value. */
export function hideCredentials(problem: ConfigProblem): ConfigProblem {
  const value = withoutCredentials(problem.value);
  if (value === problem.value) return problem;
  const words = /[\p{L}\d]+/gu;
  const shown = new Set(value.match(words));
  const hidden = new Set(problem.value.match(words)?.filter((word) => !shown.has(word)));
  return { ...problem, value, text: problem.text.replace(words, (word) => (hidden.has(word) ? HIDDEN : word)) };
}
