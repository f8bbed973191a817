import { getOrCreate } from "@ottla/host";
import type { PrincipalRule } from "@ottla/settings";
import { RE2JS } from "re2js";

/**
 * A pattern that cannot be used. `problem` says why and what to write instead, and continues a sentence that begins with "the pattern …".
 */
export interface UnusablePattern {
  readonly problem: string;
}

/** Compiled patterns. Rules come from the settings of listeners, so there are few. */
const patterns = new WeakMap<PrincipalRule, RE2JS | UnusablePattern>();

/**
 * Compiles the pattern of a rule of `ssl.principal.mapping.rules`. RE2 matches it in linear time, so that no client can block a node with a
 * long subject.
 */
export function compileRulePattern(rule: PrincipalRule): RE2JS | UnusablePattern {
  return getOrCreate(patterns, rule, () => compile(rule.pattern));
}

function compile(pattern: string): RE2JS | UnusablePattern {
  try {
    return RE2JS.compile(pattern);
  } catch (error) {
    const lookAround = /\(\?<?[=!]/.exec(pattern);
    if (lookAround !== null)
      return {
        problem: `uses a lookahead or lookbehind, ${lookAround[0]}, which is not supported: match the names to exclude with an earlier rule, such as RULE:^CN=admin,.*$/nobody/, because the first matching rule wins`,
      };
    const why = error instanceof Error ? error.message.replace("error parsing regexp: ", "") : String(error);
    return { problem: `is not a valid RE2 regular expression: ${why}` };
  }
}
