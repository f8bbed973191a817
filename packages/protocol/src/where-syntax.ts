// The syntax of conditions on records, for the HTTP API's `where` and the console's search. No pattern here may begin with a repetition
// unless it is anchored: on a long run of spaces it would take quadratic time.

import { limits } from "./limits.ts";

export type Field = "value" | "key" | "headers" | "timestamp" | "partition" | "offset";
export type Operator = "=" | "!=" | "<" | "<=" | ">" | ">=" | "~";

/** One step into JSON: a member's name, or an item's position in digits. */
export interface Step {
  readonly name: string;
  /** Whether it is written in brackets, as in `[0]` and `["unit price"]`. */
  readonly isBracketed: boolean;
}

export interface Comparison {
  readonly operator: Operator;
  /** As it was written, with any quotes. */
  readonly wanted: string;
  /** Without the quotes around it, if it has some. */
  readonly unquoted: string;
}

export interface Condition {
  /** Where it begins in its text. */
  readonly at: number;
  readonly field: Field;
  readonly path: readonly Step[];
  /** Null if the condition only asks that the field exists. */
  readonly comparison: Comparison | null;
}

export type Expression = Condition | { readonly all: readonly Expression[] } | { readonly any: readonly Expression[] };

/** A condition cannot be understood. The message says why, in words that fit wherever it was typed. */
export class WhereSyntaxError extends Error {
  /** The text with the condition, shortened and in quotes. */
  readonly quotedText: string;
  /** What serves better than a condition: a search for a text, or a range of time. Each caller has its own names for them. */
  readonly alternative: Alternative | null;

  constructor(text: string, problem: string, alternative: Alternative | null = null) {
    super(problem);
    this.name = "WhereSyntaxError";
    this.quotedText = shown(text);
    this.alternative = alternative;
  }
}

type Alternative = "text" | "range";

export const DECIMAL = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;
export const JOINER = /\s(?:and|or)(?=[\s(])|&&|\|\|/i;

const FIELD = /(?:value|key|headers|timestamp|partition|offset)(?![\w-])/y;
/** The groups are a name after a dot, a position in brackets, and a name in brackets with either kind of quotes. */
const STEP = /\.((?:[^\s=!<>~.[()&|]|&(?!&)|\|(?!\|)|\([^\s=!<>~.()]*\))+)|\[(\d+)\]|\["([^"]*)"\]|\['([^']*)'\]/y;
const OPERATOR = /==?|!=|<=|>=|<|>|~/y;
const AND = /and(?=[\s(])|&&/iy;
const OR = /or(?=[\s(])|\|\|/iy;
const SPACE = /\s*/y;
const SPACE_AND_OPENINGS = /[\s(]*/y;
/** What may end a value that is not in quotes. */
const VALUE_END = new RegExp(`[()]|${JOINER.source}`, "gi");
/** Operators of other languages, which would be read as one of ours and the beginning of a value. */
const FOREIGN_OPERATOR = /===|!==|<>|<<|>>|=~(?!\/)|=[<>](?=\s*-?\d)/y;
/** A further condition that lacks its field, as in `value.a=1 or b=2`. */
const FIELDLESS = new RegExp(String.raw`(?:${JOINER.source})[\s(]*(?:not\s+|!)?(?:[\w.[\]-]+\s*)?(?:!=|[=<>~])`, "i");
/** A further condition after a separator that does not join conditions, as in `value.a=1&value.b=2`. */
const UNJOINED = /[\s&|,;](?:value|headers)[.[][^\s&|,;=!<>~]*\s*(?:!=|[=<>~])/;
/** A condition that begins with the name of a column or member, as in `city=Köln`. The group is the name. */
const BARE_NAME = /([a-z_][\w.-]{0,99})\s*(?:!=|[=<>~])/iy;

const FORMS =
  "a condition is a field (value, key, headers, timestamp, partition or offset) or a member such as value.total or value.items[0].sku, then =, !=, <, >, <=, >= or ~ (contains) and a value; join conditions with and, or and parentheses";
const NOT_A_TIMESTAMP = "timestamp is a number of milliseconds since 1970";
const MAX_SHOWN_CHARACTERS = 200;

/** Parses the `where` parameters of one request, all of which must hold.
 * @throws WhereSyntaxError */
export function parseWhere(texts: readonly string[]): Expression {
  const count = { conditions: 0 };
  return { all: texts.map((text) => new Parser(text, count).parse()) };
}

/** Whether a text is meant as a condition, even one with a mistake. `value.error` and `key=` are; `value` and `key ring` are words. */
export function beginsWithCondition(text: string): boolean {
  return new Parser(text, { conditions: 0 }).beginsCondition(0);
}

class Parser {
  readonly #text: string;
  readonly #count: { conditions: number };
  #at = 0;
  /** How many parentheses are open. */
  #depth = 0;

  constructor(text: string, count: { conditions: number }) {
    this.#text = text;
    this.#count = count;
  }

  parse(): Expression {
    const expression = this.#any();
    if (this.#at < this.#text.length) throw this.#notUnderstood();
    return expression;
  }

  #any(): Expression {
    const any = [this.#all()];
    while (this.#take(OR) !== null) any.push(this.#all());
    return { any };
  }

  #all(): Expression {
    const all = [this.#term()];
    while (this.#take(AND) !== null) all.push(this.#term());
    return { all };
  }

  /** Reads a condition or a group in parentheses, with the space around it. */
  #term(): Expression {
    this.#take(SPACE);
    const term = this.#text[this.#at] === "(" ? this.#group() : this.#condition();
    this.#take(SPACE);
    return term;
  }

  #group(): Expression {
    if (++this.#depth > limits.whereDepth) throw this.#error(`parentheses may be nested at most ${limits.whereDepth} deep`);
    this.#at++;
    const inner = this.#any();
    if (this.#at === this.#text.length) throw this.#error("a parenthesis is not closed");
    if (this.#text[this.#at] !== ")") throw this.#notUnderstood();
    this.#at++;
    this.#depth--;
    return inner;
  }

  #condition(): Condition {
    if (++this.#count.conditions > limits.whereConditions)
      throw this.#error(`a request may have at most ${limits.whereConditions} conditions; split it into several requests`);
    const at = this.#at;
    const field = this.#take(FIELD)?.[0] as Field | undefined;
    if (field === undefined) {
      const name = this.#take(BARE_NAME)?.[1];
      throw name === undefined ? this.#notUnderstood() : this.#error(`for a member of the value, write value.${name}; ${FORMS}`);
    }
    const path = this.#path();
    if (this.#text[this.#at] === "[" || path.some(({ name, isBracketed }) => name === "*" && !isBracketed))
      throw this.#error(
        'brackets hold a position from 0, as in value.items[0], or a name in quotes, as in value["unit price"]; to search all items, use value.items~text',
      );
    this.#take(SPACE);
    const condition = { at, field, path, comparison: this.#comparison() };
    if (field === "headers" && path.length === 0) throw this.#error("name a header, as in headers.source=web", "text");
    const problem = problemOf(condition);
    if (problem !== null) throw this.#error(problem, problem === NOT_A_TIMESTAMP ? "range" : null);
    return condition;
  }

  #path(): Step[] {
    const path: Step[] = [];
    for (let step = this.#take(STEP); step !== null; step = this.#take(STEP)) {
      if (path.length === limits.whereDepth) throw this.#error(`a member may be at most ${limits.whereDepth} levels deep`);
      const [, dotted, position, doubleQuoted, singleQuoted] = step;
      path.push({ name: dotted ?? position ?? doubleQuoted ?? singleQuoted ?? "", isBracketed: dotted === undefined });
    }
    return path;
  }

  #comparison(): Comparison | null {
    const foreign = this.#take(FOREIGN_OPERATOR)?.[0];
    if (foreign !== undefined)
      throw this.#error(
        `there is no operator ${foreign}; use =, !=, <, >, <=, >= or ~ (contains), and quotes around a value that begins with one`,
      );
    const written = this.#take(OPERATOR)?.[0];
    if (written === undefined) return null;
    const operator = (written === "==" ? "=" : written) as Operator;
    const start = this.#at;
    this.#take(SPACE);
    const quotedEnd = this.#quotedEnd();
    this.#at = quotedEnd ?? this.#unquotedEnd(start);
    const wanted = this.#text.slice(start, this.#at).trim();
    return { operator, wanted, unquoted: quotedEnd === null ? wanted : wanted.slice(1, -1) };
  }

  /**
   * The end of a value in quotes; null if none begins here. A quote closes the value only where a condition can end, so `"a":"b"` needs no
   * escapes.
   */
  #quotedEnd(): number | null {
    const text = this.#text;
    const quote = text[this.#at];
    if (quote !== '"' && quote !== "'") return null;
    const plainEnd = this.#unquotedEnd(this.#at);
    const first = text.indexOf(quote, this.#at + 1);
    // Only the first closing quote may lie beyond the next condition. Any later one belongs to that condition.
    for (let at = first; at >= 0 && (at === first || at < plainEnd); at = text.indexOf(quote, at + 1))
      if (this.#endsCondition(at + 1)) return at + 1;
    return null;
  }

  /** A value ends at an `and` or `or` only if another condition follows, so `value~salt and pepper` is one condition. */
  #unquotedEnd(start: number): number {
    let ownParentheses = 0;
    for (let end = matchAt(VALUE_END, this.#text, start); end !== null; end = matchAt(VALUE_END, this.#text, endOf(end))) {
      if (end[0] === "(") ownParentheses++;
      else if (end[0] !== ")") {
        if (this.beginsCondition(endOf(end))) return end.index;
      } else if (ownParentheses > 0) ownParentheses--;
      else if (this.#depth > 0) return end.index;
    }
    return this.#text.length;
  }

  /** Whether a field follows with an operator, or with a path and nothing else. A field alone may be an ordinary word. */
  beginsCondition(start: number): boolean {
    const text = this.#text;
    const fieldAt = skip(SPACE_AND_OPENINGS, text, start);
    const field = matchAt(FIELD, text, fieldAt);
    if (field === null) return false;
    let at = endOf(field);
    for (let step = matchAt(STEP, text, at); step !== null; step = matchAt(STEP, text, at)) at = endOf(step);
    if (text[at] === "[" || matchAt(OPERATOR, text, skip(SPACE, text, at)) !== null) return true;
    return at > endOf(field) && this.#endsCondition(at, this.#depth > 0 || text.slice(start, fieldAt).includes("("));
  }

  #endsCondition(start: number, isInGroup = this.#depth > 0): boolean {
    const text = this.#text;
    const at = skip(SPACE, text, start);
    return at === text.length || (text[at] === ")" && isInGroup) || (matchAt(AND, text, at) ?? matchAt(OR, text, at)) !== null;
  }

  #take(pattern: RegExp): RegExpExecArray | null {
    const match = matchAt(pattern, this.#text, this.#at);
    if (match !== null) this.#at = endOf(match);
    return match;
  }

  #notUnderstood(): WhereSyntaxError {
    const rest = this.#text.slice(this.#at);
    return this.#error(this.#at === 0 || rest === "" ? FORMS : `${shown(rest)} is not understood; ${FORMS}`);
  }

  #error(problem: string, alternative: Alternative | null = null): WhereSyntaxError {
    return new WhereSyntaxError(this.#text, problem, alternative);
  }
}

/** Why a condition cannot mean what its author wants; null if it can. */
function problemOf({ field, path, comparison }: Condition): string | null {
  const isNumeric = field === "timestamp" || field === "partition" || field === "offset";
  if (isNumeric && path.length > 0) return `${field} is a number, and has no members`;
  if (comparison === null) return null;
  const { operator, wanted, unquoted } = comparison;
  const isOrdering = operator !== "=" && operator !== "!=" && operator !== "~";
  const joinerAt = wanted === unquoted ? `${wanted} `.search(JOINER) : -1;
  const joinsNumber = joinerAt >= 0 && operator !== "~" && DECIMAL.test(wanted.slice(0, joinerAt).trim());
  if (joinerAt >= 0 && (isOrdering || joinsNumber || FIELDLESS.test(wanted)))
    return `each condition needs its field, as in value.a=1 or value.b=2; if ${shown(wanted)} is one text, put it in quotes`;
  if (wanted === unquoted && UNJOINED.test(wanted))
    return `join conditions with "and" or "or", as in value.a=1 and value.b=2; if ${shown(wanted)} is one text, put it in quotes`;
  if (isNumeric && operator !== "~" && !DECIMAL.test(wanted)) return field === "timestamp" ? NOT_A_TIMESTAMP : `${field} is a number`;
  if (isOrdering && /^(?:|null|true|false|-?\d+(?:,\d+)+(?:\.\d+)?)$/.test(wanted))
    return `${operator} needs a number such as 1000.5, or a text to sort by; put a text in quotes if it looks like something else`;
  return null;
}

/** @param pattern sticky to match exactly at `at`, or global to search from there */
function matchAt(pattern: RegExp, text: string, at: number): RegExpExecArray | null {
  pattern.lastIndex = at;
  return pattern.exec(text);
}

function skip(pattern: RegExp, text: string, at: number): number {
  return at + (matchAt(pattern, text, at)?.[0].length ?? 0);
}

function endOf(match: RegExpExecArray): number {
  return match.index + match[0].length;
}

function shown(text: string): string {
  return JSON.stringify(text.length > MAX_SHOWN_CHARACTERS ? `${text.slice(0, MAX_SHOWN_CHARACTERS)}…` : text);
}
