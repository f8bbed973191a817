import { acceptedForms, inUnit, onlyName, type Unit, unitOfSetting } from "@ottla/protocol";
import { UsageError } from "./exit-codes.ts";

/** Parses the value of a command-line option as an integer from `min` to `max`.
 * @throws UsageError naming the option, the value and the range */
export function parseWholeNumber(option: string, text: string, min: number, max = Number.MAX_SAFE_INTEGER): number {
  // An unset variable of the shell is an empty argument, which `Number` converts to 0.
  const isEmpty = text.trim() === "";
  const value = Number(text);
  if (isEmpty || !Number.isSafeInteger(value) || value < min || value > max)
    throw new UsageError(
      `${option} is ${isEmpty ? "empty" : text}; expected a whole number from ${min}${max === Number.MAX_SAFE_INTEGER ? " upwards" : ` to ${max}`}`,
    );
  return value;
}

/** Like {@link parseWholeNumber} for a time or a size, which may have a unit, such as 30s or 1MiB.
 * @param unit that of the result, of `min` and `max`, and of a number without a unit */
export function parseAmount(option: string, text: string, unit: Unit, min: number, max?: number): number {
  return parseWholeNumber(option, text.trim() === "" ? text : withoutUnit(option, text, unit), min, max);
}

/** The value of a setting or a quota as brokers take it: 7d becomes 604800000.
 * @throws UsageError */
export function settingValue(name: string, text: string): string {
  const unit = unitOfSetting(name);
  return unit === null ? text : withoutUnit(name, text, unit);
}

function withoutUnit(name: string, text: string, unit: Unit): string {
  const plain = inUnit(unit, text);
  if (plain === null) throw new UsageError(`${name} is "${text}"; expected ${acceptedForms(unit)}`);
  return plain;
}

/** Parses arguments of the form `name=value`. If a name is given twice, the last value counts.
 * @throws UsageError naming the option and the argument without a name or "=" */
export function parseKeyValues(option: string, texts: readonly string[]): Map<string, string> {
  const entries = new Map<string, string>();
  for (const text of texts) {
    const equals = text.indexOf("=");
    if (equals < 1) throw new UsageError(`${option} is "${onlyName(text)}"; expected name=value, such as retention.ms=3600000`);
    entries.set(text.slice(0, equals), text.slice(equals + 1));
  }
  return entries;
}

/** Parses settings of the form `name=value`, whose times and sizes may have units.
 * @throws UsageError */
export function parseSettings(option: string, texts: readonly string[]): Record<string, string> {
  return Object.fromEntries([...parseKeyValues(option, texts)].map(([name, text]) => [name, settingValue(name, text)]));
}

/** Combines the values of --set with the names of --delete, whose value is null: that restores the default. */
export function settingChanges(set: readonly string[], deleted: readonly string[]): Record<string, string | null> {
  return { ...Object.fromEntries(deleted.map((name) => [name, null])), ...parseSettings("--set", set) };
}

/** Parser for commander that gathers the values of an option that may be repeated. */
export function collectRepeated(text: string, before: readonly string[]): string[] {
  return [...before, text];
}
