import { ValueError } from "../errors.ts";
import { Misfit } from "../misfit.ts";
import { ExactNumber } from "./exact-json.ts";
import { abbreviate } from "./model.ts";

/** Its reason continues a sentence that starts with the field. */
export function mustBe(what: string, value: unknown): Misfit {
  return new Misfit(value === undefined ? `is missing; it must be ${what}` : `must be ${what}, but is ${describeValue(value)}`);
}

export function explained(error: unknown, action: "read" | "write"): unknown {
  if (error instanceof RangeError) return new ValueError(`Cannot ${action} Avro: the value is too large or too deep`, { cause: error });
  if (!(error instanceof Misfit)) return error;
  const path = error.path.join("").replace(/^\./, "");
  return new ValueError(`Cannot ${action} Avro: ${path === "" ? "the value" : `field "${abbreviate(path, 200)}"`} ${error.reason}`);
}

function describeValue(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(abbreviate(value, 60));
  if (value instanceof ExactNumber) return abbreviate(value.text, 60);
  if (value instanceof Uint8Array) return `${value.length} bytes`;
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? "an invalid Date" : "a Date";
  if (value instanceof Map) return "a Map";
  if (Array.isArray(value)) return "an array";
  if (typeof value === "function") return "a function";
  return typeof value === "object" && value !== null ? "an object" : abbreviate(String(value), 60);
}
