import { ValueError } from "../errors.ts";
import { schemaLimits } from "../limits.ts";
import { Misfit } from "../misfit.ts";

export function expected(what: string, value: unknown): Misfit {
  return new Misfit(`expected ${what}, got ${shown(value)}`);
}

function shown(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value.slice(0, 40));
  if (typeof value === "bigint") return `${value}n`;
  if (typeof value === "function") return "a function";
  if (typeof value !== "object" || value === null) return String(value);
  const kind = Object.prototype.toString.call(value).slice(8, -1);
  return kind === "Object" ? "an object" : kind === "Array" ? "an array" : `a ${kind}`;
}

/** @param item the index in a list or the key in a map */
export function within(error: unknown, field: string | undefined, item: unknown): unknown {
  return field === undefined ? error : Misfit.within(error, item === undefined ? field : `${field}[${shown(item)}]`);
}

export function beyondLimits(depth: number): Misfit {
  const { valueNesting, valueItems } = schemaLimits;
  return new Misfit(
    depth > valueNesting
      ? `the value is nested more than ${valueNesting} deep`
      : `the value's messages have more than ${valueItems} fields`,
  );
}

export function explained(error: unknown, action: string): unknown {
  if (!(error instanceof Misfit)) return error;
  const where = error.path.length === 0 ? "" : ` at ${error.path.slice(0, 20).join(".")}`;
  return new ValueError(`Cannot ${action}${where}: ${error.reason}`);
}
