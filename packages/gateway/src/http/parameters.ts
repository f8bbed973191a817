import { UsageError } from "@ottla/records";

/** For a path that takes no parameters.
 * @throws UsageError */
export function rejectParameters({ searchParams }: URL): void {
  void new Parameters(searchParams, []);
}

/** The parameters of a URL. Each may be given once, and a misspelt one is refused. */
export class Parameters {
  readonly #given: URLSearchParams;

  /** @throws UsageError naming the parameter */
  constructor(given: URLSearchParams, known: readonly string[], repeatable: readonly string[] = []) {
    const all = [...known, ...repeatable];
    for (const name of new Set(given.keys())) {
      if (!all.includes(name))
        throw new UsageError(
          `There is no parameter ${JSON.stringify(name)}; ${all.length === 0 ? "this path takes none" : `there are ${all.join(", ")}`}`,
        );
      if (!repeatable.includes(name) && given.getAll(name).length > 1) throw new UsageError(`${name} is given more than once`);
    }
    this.#given = given;
  }

  text(name: string): string | undefined {
    return this.#given.get(name) ?? undefined;
  }

  texts(name: string): readonly string[] {
    return this.#given.getAll(name);
  }

  /** A parameter without a value, as in `?follow`, is true. */
  flag(name: string): boolean | undefined {
    const text = this.text(name);
    if (text === undefined) return undefined;
    if (text === "" || text === "true") return true;
    if (text === "false") return false;
    throw new UsageError(`${name} is ${JSON.stringify(text)}; it must be true or false`);
  }

  integer(name: string, min: number): number | undefined {
    const text = this.text(name);
    if (text === undefined) return undefined;
    const number = Number(text);
    if (/^\d+$/.test(text) && Number.isSafeInteger(number) && number >= min) return number;
    throw new UsageError(`${name} is ${JSON.stringify(text)}; it must be a whole number of at least ${min}`);
  }
}
