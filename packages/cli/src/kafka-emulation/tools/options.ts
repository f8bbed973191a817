import { withoutCredentials } from "@ottla/protocol";
import { UsageError } from "../../exit-codes.ts";

/**
 * The kind of an option: without a value, with one value, or repeatable. `instead` marks an unsupported option and says what to use in its
 * place.
 */
export type OptionKind = "flag" | "value" | "values" | { readonly instead: string };
export type OptionTable = Readonly<Record<string, OptionKind>>;

/** The options of a command line, as Kafka's tools read them. */
export class ToolOptions {
  readonly #given = new Map<string, string[]>();

  /** @throws UsageError for an option that the tool does not support */
  constructor(args: readonly string[], table: OptionTable) {
    for (let at = 0; at < args.length; at += 1) {
      // Matches -name, --name and --name=value.
      const [, written, , attached] = /^--?([a-z][\w.-]*)(=(.*))?$/s.exec(args[at] ?? "") ?? [];
      if (written === undefined)
        throw new UsageError(`"${withoutCredentials(args[at] ?? "")}" is not an option of this command; its options are ${namesOf(table)}`);
      const name = fullName(written, table);
      const kind = table[name];
      if (typeof kind === "object") throw new UsageError(`--${name} is not supported: ${kind.instead}`);
      const value = kind === "flag" ? "" : (attached ?? args[(at += 1)]);
      if (value === undefined) throw new UsageError(`--${name} needs a value`);
      this.#given.set(name, [...(this.#given.get(name) ?? []), value]);
    }
  }

  has(name: string): boolean {
    return this.#given.has(name);
  }

  /** The last value that was given. */
  get(name: string): string | undefined {
    return this.#given.get(name)?.at(-1);
  }

  all(name: string): readonly string[] {
    return this.#given.get(name) ?? [];
  }

  /** @throws UsageError if the option is missing */
  required(name: string): string {
    const value = this.get(name);
    if (value === undefined) throw new UsageError(`Missing required argument "[${name}]"`);
    return value;
  }

  /** Which one of several actions was asked for. @throws UsageError for none, and for more than one */
  action<T extends string>(...names: readonly T[]): T {
    const [first, second] = names.filter((name) => this.has(name));
    if (first === undefined || second !== undefined)
      throw new UsageError(`Command must include exactly one action: ${names.map((name) => `--${name}`).join(", ")}`);
    return first;
  }
}

/** Expands an abbreviated option: Kafka's tools accept any unambiguous prefix. */
function fullName(written: string, table: OptionTable): string {
  if (table[written] !== undefined) return written;
  const [first, second] = Object.keys(table).filter((name) => name.startsWith(written));
  if (first === undefined || second !== undefined)
    throw new UsageError(`--${written} is not supported; the options of this command are ${namesOf(table)}`);
  return first;
}

function namesOf(table: OptionTable): string {
  return Object.entries(table)
    .flatMap(([name, kind]) => (typeof kind === "object" ? [] : `--${name}`))
    .join(", ");
}
