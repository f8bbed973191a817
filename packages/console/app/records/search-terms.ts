// Divides what is typed into the search box into a text and a condition. The condition is parsed by the node's own parser.
import { beginsWithCondition, type Condition, type Expression, limits, parseWhere, WhereSyntaxError } from "@ottla/protocol";

/** How the input of the search box is understood. A record must match both parts. */
export interface Terms {
  /** What the key, the value or a header contains; empty for none. */
  readonly text: string;
  /** Such as `value.total>100`; empty for none. */
  readonly condition: string;
  /** Why there can be no search, as a sentence; otherwise null. */
  readonly problem: string | null;
}

const QUOTED = /^(?:"[^"]+"|'[^']+'|“[^”]+”)/;
const AND = /\sand(?=[\s(])|&&/gi;
const alternatives = {
  text: "; a text without a condition is searched for in all headers",
  range: "; to begin at a date, type it into the field for an offset or time",
};

export function termsOf(typed: string): Terms {
  const input = typed.trim();
  if (input.length > limits.filterLength)
    return { text: "", condition: "", problem: `A search has at most ${limits.filterLength} characters. Search for a part of this text.` };
  const [text, condition] = divide(input);
  return { text: QUOTED.exec(text)?.[0] === text ? text.slice(1, -1) : text, condition, problem: problemOf(condition) };
}

/** A condition stands alone, or follows a text and the word "and". */
function divide(input: string): [text: string, condition: string] {
  if (beginsWithCondition(input)) return ["", input];
  const quotedLength = QUOTED.exec(input)?.[0].length ?? 0;
  for (const { index, 0: joiner } of input.matchAll(AND)) {
    const rest = input.slice(index + joiner.length).trim();
    if (index >= quotedLength && beginsWithCondition(rest)) return [input.slice(0, index).trim(), rest];
  }
  return [input, ""];
}

function problemOf(condition: string): string | null {
  try {
    conditionsOf(condition);
    return null;
  } catch (error) {
    if (!(error instanceof WhereSyntaxError)) throw error;
    return `Cannot understand the condition ${error.quotedText}: ${error.message}${error.alternative === null ? "" : alternatives[error.alternative]}.`;
  }
}

function conditionsOf(condition: string): Condition[] {
  const leavesOf = (part: Expression): Condition[] => ("field" in part ? [part] : ("all" in part ? part.all : part.any).flatMap(leavesOf));
  return condition === "" ? [] : leavesOf(parseWhere([condition]));
}

/** The input that searches for all of `input` as a text; null if it has every kind of quotes. */
export function asText(input: string): string | null {
  return [`"${input}"`, `'${input}'`, `“${input}”`].find((quoted) => QUOTED.exec(quoted)?.[0] === quoted) ?? null;
}

/** For a text that was probably meant as a condition, such as `total>100`, that condition; otherwise null. */
export function asCondition(input: string): string | null {
  const hasField = /^(?:value|key|headers)[.[]/i.test(input);
  if (termsOf(input).condition !== "" || !(hasField || /^[\p{L}\d_.[\]-]+\s*(?:!=|[=<>~])\s*\S/u.test(input))) return null;
  const corrected = hasField ? input.replace(/^\w+/, (field) => field.toLowerCase()) : `value.${input}`;
  const { condition, problem } = termsOf(corrected);
  return condition !== "" && problem === null ? corrected : null;
}

/** `key=a and tea` compares the key with "a and tea". This returns the input that searches for the text instead; null if there is none. */
export function withTextFirst(input: string): string | null {
  const { text, condition, problem } = termsOf(input);
  const last = text === "" && problem === null ? conditionsOf(condition).at(-1)?.comparison : null;
  if (!last || last.wanted !== last.unquoted || !condition.endsWith(last.wanted)) return null;
  const [joiner] = last.wanted.matchAll(AND);
  if (joiner === undefined) return null;
  const at = condition.length - last.wanted.length + joiner.index;
  return `${condition.slice(at + joiner[0].length).trim()} and ${condition.slice(0, at).trim()}`;
}

/**
 * `value=7` compares the whole value, also in a table that has a column named value. This returns the input that compares such columns
 * instead, `value.value=7`; null if there is none.
 */
export function withColumns(input: string, isColumn: (name: string) => boolean): string | null {
  const { condition, problem } = termsOf(input);
  if (problem !== null) return null;
  const places = conditionsOf(condition)
    .filter(({ field, path }) => path.length === 0 && isColumn(field))
    .map(({ at }) => input.trimEnd().length - condition.length + at);
  return places.length === 0 ? null : places.reduceRight((text, at) => `${text.slice(0, at)}value.${text.slice(at)}`, input);
}
