import { create, type DescExtension, type DescMessage, fromBinary, type Message, type Registry, toBinary } from "@bufbuild/protobuf";
import { fromText, toText } from "@bufbuild/protobuf/txtpb";
import { SchemaError } from "../errors.ts";
import { checkBytes } from "./check-bytes.ts";
import { checkReach, shortMessageOf, reachable } from "./messages.ts";
import type { Name } from "./names.ts";
import type { Declaration, ParsedText, WrittenOption } from "./parse-text.ts";

/** Custom options that no import declares, as `name = value`. Other registries accept them, so they stay in the text. */
export type UndeclaredOptions = ReadonlyMap<Declaration, readonly string[]>;

/** The library's work for each option grows with the number of fields that its type has. */
const maxOptionFields = 200;

/** The registry as options see it: using a type that is too large for an option is an error. */
export function forOptions(registry: Registry): Registry {
  const checked = new Set<DescMessage>();
  function check<T extends DescMessage | DescExtension | undefined>(found: T): T {
    const type: DescMessage | DescExtension | undefined = found;
    const message = type?.kind === "extension" ? type.message : type;
    if (message === undefined || checked.has(message)) return found;
    checkReach(message);
    for (const inner of reachable([message])) {
      if (inner.fields.length > maxOptionFields)
        throw new SchemaError(`an option uses ${inner.typeName}, which has more than ${maxOptionFields} fields`);
      checked.add(inner);
    }
    return found;
  }
  const guarded: Pick<Registry, "getMessage" | "getExtension" | "getExtensionFor"> = {
    getMessage: (name) => check(registry.getMessage(name)),
    getExtension: (name) => check(registry.getExtension(name)),
    getExtensionFor: (extendee, number) => check(registry.getExtensionFor(extendee, number)),
  };
  return Object.assign(Object.create(registry) as Registry, guarded);
}

/** Sets Protobuf's own options, on which the meaning of fields depends.
 * @param registry for the features of a language within `features = { … }` */
export function setStandardOptions({ options }: ParsedText, registry: Registry): void {
  for (const [owner, { schema, options: written }] of options) {
    const standard = written.filter(({ name }) => !name.some(isExtension));
    merge(owner, schema, standard, registry);
  }
}

export function setCustomOptions({ options }: ParsedText, home: Name, registry: Registry): UndeclaredOptions {
  const undeclared = new Map<Declaration, string[]>();
  for (const [owner, { schema, scope, options: written }] of options) {
    const declared: WrittenOption[] = [];
    const rest: string[] = [];
    for (const { name, value } of written) {
      if (!name.some(isExtension)) continue;
      const resolved = name.flatMap((part) => {
        if (!isExtension(part)) return [part];
        const extension = registry.getExtension(home.inner(scope).find(part.slice(1, -1), "extension")?.full ?? "");
        return extension === undefined ? [] : [`[${extension.typeName}]`];
      });
      if (resolved.length === name.length) declared.push({ name: resolved, value });
      else rest.push(`${name.join(".")} = ${value}`);
    }
    merge(owner, schema, declared, registry);
    if (rest.length > 0) undeclared.set(owner, rest);
  }
  return undeclared;
}

function isExtension(part: string): boolean {
  return part.startsWith("(");
}

function merge(owner: Declaration, schema: DescMessage, options: readonly WrittenOption[], registry: Registry): void {
  if (options.length === 0) return;
  const parts = options.map(({ name, value }) => {
    try {
      return toBinary(schema, fromText(schema, `${name.join(" { ")}: ${value}${" }".repeat(name.length - 1)}`, { registry }));
    } catch (cause) {
      throw new SchemaError(`the option ${name.join(".").slice(0, 200)} is invalid: ${shortMessageOf(cause)}`, { cause });
    }
  });
  owner.options = fromBinary(schema, Buffer.concat([toBinary(schema, owner.options ?? create(schema)), ...parts]));
}

/** @returns each option as `name = value`, on one line */
export function printOptions(schema: DescMessage, options: Message, registry: Registry): string[] {
  if (options.$unknown !== undefined) checkBytes(schema, toBinary(schema, options), registry);
  const printed: string[][] = [];
  // The text format has a line for each field, and indents those of inner messages.
  for (const line of toText(schema, options, { registry }).split("\n")) {
    const start = /^(?:\[([\w.]+)\]|(\w+)):? (.*)$/s.exec(line);
    if (start !== null) printed.push([`${start[2] ?? `(${start[1]})`} = ${start[3]}`]);
    else if (line !== "") printed.at(-1)?.push(line.trim());
  }
  return printed.flatMap((lines) => (lines[0] === "features = {" ? singleFeatures(lines.slice(1, -1)) : null) ?? lines.join(" "));
}

/** protobufjs understands features only one by one.
 * @returns null if there are none, or one is not a plain value */
function singleFeatures(lines: readonly string[]): string[] | null {
  const features: string[] = [];
  let prefix = "features";
  for (const line of lines) {
    const [, language] = /^\[([\w.]+)\]:? \{$/.exec(line) ?? [];
    if (language !== undefined && prefix === "features") prefix = `features.(${language})`;
    else if (line === "}") prefix = "features";
    else if (/^\w+: \w+$/.test(line)) features.push(`${prefix}.${line.replace(":", " =")}`);
    else return null;
  }
  return features.length === 0 ? null : features;
}
