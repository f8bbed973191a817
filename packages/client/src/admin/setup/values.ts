// The values of settings and quotas, as people write them and as brokers take them.
import { acceptedForms, plainSettingValue, unitOfSetting } from "@ottla/protocol";
import { OptionError } from "../../errors.ts";
import { describeValue } from "../../options.ts";
import type { TopicSetup } from "./api.ts";

const TIMES = { d: 86_400_000, h: 3_600_000, min: 60_000, s: 1000 };
const SIZES = { GiB: 2 ** 30, GB: 1e9, MiB: 2 ** 20, MB: 1e6 };

/** The value as a broker takes it.
 * @throws OptionError */
export function plainValue(owner: string, name: string, value: unknown): string {
  const unit = unitOfSetting(name);
  const isText = [value].flat().every((item) => ["string", "number", "boolean"].includes(typeof item));
  const plain = !isText ? null : plainSettingValue(name, String(value));
  if (plain !== null) return plain;
  const forms = unit === null ? "text, a number, a boolean or a list" : acceptedForms(unit);
  throw new OptionError(name, `Cannot use ${name}: ${describeValue(value)} for ${owner}: it must be ${forms}`);
}

/** A setting with its value as a broker takes it; null restores the default. */
export type PlainSetting = readonly [name: string, value: string | null];

export function plainSettings(owner: string, configs: TopicSetup["configs"] = {}): PlainSetting[] {
  return Object.entries(configs).map(([name, value]) => {
    if (typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER)
      throw new OptionError(name, `Cannot use ${name} for ${owner}: JavaScript rounds a number of this size, so put it in quotes`);
    return [name, value === null ? null : plainValue(owner, name, value)];
  });
}

/** Leaves out the settings that already have their value.
 * @param own the values that are set, and not inherited */
export function differentFrom(own: ReadonlyMap<string, string>, wanted: readonly PlainSetting[]): PlainSetting[] {
  return wanted.filter(([name, value]) => {
    const present = own.get(name);
    return value === null || present === undefined ? value !== (present ?? null) : !isSameValue(value, present);
  });
}

/** @param before describes the present value of a setting */
export function describeSettingChanges(changes: readonly PlainSetting[], before: (name: string) => string): string {
  const parts = changes.map(([name, value]) => `${name} to ${describeSetting(name, value)} (was ${before(name)})`);
  return `set ${parts.join(", ")}`;
}

export function describeSetting(name: string, value: string | null | undefined): string {
  return typeof value === "string" ? readableValue(name, value || "empty") : "the default";
}

/** The reverse of {@link plainValue}: 7d for 604800000. */
export function readableValue(name: string, plain: string): string {
  const [unit, number] = [unitOfSetting(name), Number(plain)];
  const factors = unit === "milliseconds" ? TIMES : unit?.startsWith("bytes") === true ? SIZES : {};
  const found = Object.entries<number>(factors).find(([, factor]) => Number.isSafeInteger(number) && number > 0 && number % factor === 0);
  return found === undefined ? plain : `${number / found[1]}${found[0]}`;
}

/** Whether two plain values mean the same, whatever the order of a list and the spelling of numbers and booleans. */
export function isSameValue(one: string, other: string): boolean {
  const spelling = (item: string): string => {
    if (/^(?:true|false)$/i.test(item)) return item.toLowerCase();
    return item !== "" && Math.abs(Number(item)) <= Number.MAX_SAFE_INTEGER ? String(Number(item)) : item;
  };
  const meaning = (text: string): string => [...new Set(text.split(",").map((item) => spelling(item.trim())))].toSorted().join();
  return meaning(one) === meaning(other);
}
