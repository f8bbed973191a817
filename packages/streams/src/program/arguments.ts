// JavaScript has no compiler to check the arguments of the functions that build a program. Without these checks, a wrong argument would
// fail only with the first record, or change the results without an error.
import { OptionError } from "@ottla/client";
import { expectedDuration, parseDuration } from "./duration.ts";
import { withNearest } from "./unknown-options.ts";

/** What an argument or an option has to be. */
export interface Kind {
  /** Completes "it must be". */
  readonly expected: string;
  accepts(value: unknown): boolean;
  /** The kinds of the properties, if the value is an object of options. */
  readonly options?: Kinds;
}

type Kinds = Readonly<Record<string, Kind>>;

export const FUNCTION: Kind = { expected: "a function", accepts: (value) => typeof value === "function" };
export const NAME: Kind = { expected: "a text that is not empty", accepts: (value) => typeof value === "string" && value !== "" };
export const CODEC = withProperties("a codec, such as json()", { encode: FUNCTION, decode: FUNCTION });
export const TOPIC = either(
  { ...NAME, expected: "the name of a topic" },
  withProperties("the result of topic()", { name: NAME, key: CODEC, value: CODEC }),
);

export function duration(minMs = 0): Kind {
  return {
    expected: expectedDuration(minMs),
    accepts: (value) => parseDuration(value, minMs) !== null,
  };
}

export function oneOf(...choices: readonly string[]): Kind {
  return either(...choices.map((choice): Kind => ({ expected: `"${choice}"`, accepts: (value) => value === choice })));
}

export function instanceOf(type: Function, expected: string): Kind {
  return { expected, accepts: (value) => value instanceof type };
}

export function either(...kinds: readonly Kind[]): Kind {
  const expected = kinds.map((kind) => kind.expected).join(", ");
  return { expected: expected.replace(/, (?!.*, )/, " or "), accepts: (value) => kinds.some((kind) => kind.accepts(value)) };
}

export function optional(kind: Kind): Kind {
  return { ...kind, accepts: (value) => value === undefined || kind.accepts(value) };
}

export function withProperties(expected: string, kinds: Kinds): Kind {
  return { expected, accepts: (value) => isObject(value) && Object.entries(kinds).every(([name, kind]) => kind.accepts(value[name])) };
}

/** An object with no other properties than these. It may be left out if no option is required. */
export function optionsOf(optionals: Kinds, required: Kinds = {}): Kind {
  const options = { ...required, ...Object.fromEntries(Object.entries(optionals).map(([name, kind]) => [name, optional(kind)])) };
  return optional({ expected: `an object with the options ${Object.keys(options).join(", ")}`, accepts: isObject, options });
}

/** The parameters of a function that reads a topic: a name with codecs, or a typed topic, which brings its own. */
export function sourceParameters(from: unknown, options: Kinds): Kinds {
  if (typeof from === "string") return { topic: TOPIC, values: CODEC, options: optionsOf({ key: CODEC, ...options }) };
  return Object.keys(options).length === 0 ? { topic: TOPIC } : { topic: TOPIC, options: optionsOf(options) };
}

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** @param parameters the names and kinds of the method's parameters, in their order
 * @throws OptionError that names the method, the argument and what it has to be */
export function checkArguments(method: string, given: ArrayLike<unknown>, parameters: Kinds): void {
  const reject = (name: string, problem: string): never => {
    throw new OptionError(name, `Cannot call ${method}: ${problem}`);
  };
  const check = (role: "argument" | "option", name: string, value: unknown, kind: Kind): void => {
    if (!kind.accepts(value)) reject(name, `the ${role} ${name} is ${describeArgument(value)}, but must be ${kind.expected}`);
    if (kind.options === undefined) return;
    const options = isObject(value) ? value : {};
    const known = Object.keys(kind.options);
    for (const option of Object.keys(options))
      if (!known.includes(option)) reject(option, `it has no option ${withNearest(option, known)}`);
    for (const [option, optionKind] of Object.entries(kind.options)) check("option", option, options[option], optionKind);
  };
  for (const [at, [name, kind]] of Object.entries(parameters).entries()) check("argument", name, given[at], kind);
  const names = Object.keys(parameters);
  if (Array.from(given).findLastIndex((value) => value !== undefined) >= names.length)
    reject(
      "arguments",
      `it takes ${names.length === 0 ? "no arguments" : `only the arguments (${names.join(", ")})`}, but got ${given.length}`,
    );
}

export function describeArgument(value: unknown): string {
  if (value === undefined) return "missing";
  if (typeof value === "function") return "a function";
  if (Array.isArray(value)) return "a list";
  if (typeof value === "number" || typeof value === "bigint") return String(value);
  if (!isObject(value)) return JSON.stringify(value);
  const type = (value.constructor as Function | undefined)?.name ?? "Object";
  return type === "Object" ? "an object" : `a ${type}`;
}
