import { type ProtocolError, shellQuote } from "@ottla/protocol";
import type { Side } from "./side.ts";

/** What is copied, and between which clusters. */
export interface Route {
  readonly source: Side;
  readonly target: Side;
  readonly includes: (topic: string) => boolean;
  readonly includesGroup: (group: string) => boolean;
}

/** Matches the names of the topics in which brokers and managed services keep their own state. */
const INTERNAL = /^(?:__|_confluent|_redpanda)/;

/** @param patterns regular expressions for whole names
 * @throws SyntaxError */
export function matchesAny(patterns: readonly string[]): (name: string) => boolean {
  const expressions = patterns.map((pattern) => new RegExp(`^(?:${pattern})$`));
  return (name) => expressions.some((expression) => expression.test(name));
}

/**
 * Without patterns, all topics but the internal ones are included. An internal topic needs a pattern that spells out its leading
 * underscore.
 * @throws SyntaxError
 */
export function topicFilter(patterns: readonly string[], excluded: readonly string[] = []): Route["includes"] {
  const isWanted = matchesAny(patterns.length === 0 ? [".*"] : patterns);
  const isNamed = matchesAny(patterns.flatMap((pattern) => (/(?:^|[|(^])_/.test(pattern) ? pattern : [])));
  const isExcluded = matchesAny(excluded);
  return (topic) => (INTERNAL.test(topic) ? isNamed(topic) : isWanted(topic)) && !isExcluded(topic);
}

export const NO_TOPICS = "The source has no topic that matches --topics and that this user may describe";

/**
 * Explains why a group cannot be read. Excluding a group loses its offsets, so if a permission is missing, granting it is advised first.
 */
export function whyUnreadable(group: string, { message, error, retriable }: ProtocolError): string {
  if (retriable) return message;
  return `${message}; ${error.endsWith("_AUTHORIZATION_FAILED") ? "grant the permission, or " : ""}${leaveOut(group)}`;
}

export function leaveOut(group: string): string {
  return `leave it out with --exclude-groups ${patternArgument([group])}`;
}

/** The value for a flag such as --topics that matches exactly these names. */
export function patternArgument(names: readonly string[]): string {
  return shellQuote(names.map((name) => name.replace(/[$()*+.?[\\\]^{|}]/g, "\\$&")).join("|"));
}
