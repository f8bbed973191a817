import { InvalidValue, type Setting } from "./setting.ts";

/**
 * A rule of `ssl.principal.mapping.rules`. If the pattern matches the whole subject of a certificate, the client's name is the replacement,
 * in which `$1` stands for the first group of the pattern.
 */
export interface PrincipalRule {
  readonly pattern: string;
  readonly replacement: string;
  /** Whether the name is converted to lower or upper case. */
  readonly letters: "as-they-are" | "lower" | "upper";
}

/** One rule in the text of the setting, with the comma that follows it. A slash within the pattern is written `\/`.
 * The expression is sticky (`y`): each match begins where the one before it ended. */
const RULE = /\s*(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\/([LU]?))\s*(?:,|$)/y;
const DEFAULT_RULE: PrincipalRule = { pattern: "(.*)", replacement: "$1", letters: "as-they-are" };

/**
 * A setting with rules for the principals of certificates, in Kafka's syntax: `RULE:^CN=(.*?),.*$/$1/L,DEFAULT`. This only splits the text.
 * The patterns are checked when a node starts, so that clients, which also import this package, need not load the regular expression
 * engine.
 */
export function principalRules(doc: string): Setting<readonly PrincipalRule[]> {
  const allowed = "DEFAULT or RULE:pattern/replacement/, optionally followed by L or U; separate several rules by commas";
  return {
    type: "string",
    default: [DEFAULT_RULE],
    allowed,
    doc,
    parse(text) {
      const rules: PrincipalRule[] = [];
      for (let at = 0; at < text.length; at = RULE.lastIndex) {
        RULE.lastIndex = at;
        const match = RULE.exec(text);
        if (match === null) throw new InvalidValue(`has "${text.slice(at)}", which is not ${allowed}`);
        const [, defaultWord, pattern = "", replacement = "", letters] = match;
        rules.push(
          defaultWord === "DEFAULT"
            ? DEFAULT_RULE
            : { pattern, replacement, letters: letters === "L" ? "lower" : letters === "U" ? "upper" : "as-they-are" },
        );
      }
      return rules.length === 0 ? [DEFAULT_RULE] : rules;
    },
    format: (rules) => rules.map(formatRule).join(","),
  };
}

function formatRule(rule: PrincipalRule): string {
  if (rule === DEFAULT_RULE) return "DEFAULT";
  const letters = { "as-they-are": "", lower: "L", upper: "U" }[rule.letters];
  return `RULE:${rule.pattern}/${rule.replacement}/${letters}`;
}
