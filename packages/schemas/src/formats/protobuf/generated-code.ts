// The codec's readers and writers are generated, because a property whose name is in the code is several times faster than one whose name
// is in a variable. Names from a schema enter the code only as string literals, and everything else through `constant`.

import type { DescField, DescMessage } from "@bufbuild/protobuf";
import { getOrCreate } from "@ottla/runtime";
import { schemaLimits } from "../limits.ts";
import { Misfit } from "../misfit.ts";
import { reachable } from "./messages.ts";
import { beyondLimits, within } from "./misfit.ts";

export const literal: (text: string) => string = JSON.stringify;

/** One function for each message that `root` uses. */
export class GeneratedCode {
  readonly #messages: ReadonlyMap<DescMessage, number>;
  readonly #constants = new Map<unknown, string>();

  constructor(root: DescMessage) {
    this.#messages = new Map(reachable([root]).map((message, index) => [message, index]));
  }

  functionOf(message: DescMessage): string {
    return `message${this.#messages.get(message)}`;
  }

  /** @returns the name by which the code knows the value */
  constant(value: unknown): string {
    return getOrCreate(this.#constants, value, () => `constant${this.#constants.size}`);
  }

  /** Surrounds a function's body with the limits, and with the path for errors, for which the body sets `field` and `item`. */
  guarded(message: DescMessage, state: string, body: string): string {
    return `
      if (depth > ${schemaLimits.valueNesting} || (${state}.fieldsLeft -= ${message.fields.length}) < 0) throw ${this.constant(beyondLimits)}(depth);
      let field, item;
      try { ${body} } catch (error) { throw ${this.constant(within)}(error, field, item); }`;
  }

  fail(problem: string): string {
    return `throw new ${this.constant(Misfit)}(${literal(problem)});`;
  }

  /** @returns the function of the root */
  build(parameters: string, body: (message: DescMessage) => string): unknown {
    const functions = [...this.#messages.keys()].map((message) => `function ${this.functionOf(message)}(${parameters}) {${body(message)}}`);
    const source = `"use strict"; const [${[...this.#constants.values()].join()}] = constants; ${functions.join("\n")} return message0;`;
    // oxlint-disable-next-line typescript/no-implied-eval
    return new Function("constants", source)([...this.#constants.keys()]);
  }
}

/** Code for a property of `message`. One such as `toString` counts only if it is not inherited. */
export function property(name: string): string {
  const value = `message[${literal(name)}]`;
  return name in Object.prototype ? `(Object.hasOwn(message, ${literal(name)}) ? ${value} : undefined)` : value;
}

export function tagOf({ number }: Pick<DescField, "number">, wireType: number): number {
  return number * 8 + wireType;
}
