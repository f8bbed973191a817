import type { DescEnum, DescExtension, DescField, DescFile, DescMessage } from "@bufbuild/protobuf";
import { FeatureSet_FieldPresence as Presence } from "@bufbuild/protobuf/wkt";
import { messageOf } from "@ottla/runtime";
import { SchemaError } from "../errors.ts";
import type { MessageIndexes } from "../schema.ts";
import { messagesIn } from "./names.ts";
import { scalarOf } from "./scalars.ts";

/** The library prepares a message's readers by recursion through all the messages that it uses. */
const maxReach = 1000;
const withinReach = new WeakSet<DescMessage>();

export function checkReach(message: DescMessage): void {
  if (withinReach.has(message)) return;
  const reached = reachable([message]);
  if (reached.length > maxReach)
    throw new SchemaError(`${message.typeName} uses ${reached.length} message types, and the limit for converting values is ${maxReach}`);
  for (const inner of reached) withinReach.add(inner);
}

/** The library searches an enum's values one by one, so a value of a large enum counts as several items. */
export function searchCost(type: DescEnum | undefined): number {
  return (type?.values.length ?? 0) >> 8;
}

/** These messages and all that their fields use, at any depth. */
export function reachable(messages: readonly DescMessage[]): DescMessage[] {
  const found = new Set(messages);
  for (const { fields } of found) for (const { message } of fields) if (message !== undefined) found.add(message);
  return [...found];
}

/** The messages that a file declares, also nested ones. */
export function declaredMessages(within: DescFile | DescMessage): DescMessage[] {
  return (within.kind === "file" ? within.messages : within.nestedMessages).flatMap((message) => [message, ...declaredMessages(message)]);
}

/** Indexes count the messages of the descriptor, in which each map has one for its entries. */
export function messageAt(file: DescFile, indexes: MessageIndexes): DescMessage | undefined {
  let at: DescFile | DescMessage | undefined = file;
  for (const index of indexes.length === 0 ? [0] : indexes) {
    const proto: unknown = messagesIn(at.proto)[index];
    at = (at.kind === "file" ? at.messages : at.nestedMessages).find((message: DescMessage) => message.proto === proto);
    if (at === undefined) return undefined;
  }
  return at.kind === "message" ? at : undefined;
}

export function indexesOf(message: DescMessage): number[] {
  const { parent, file, proto } = message;
  return [...(parent === undefined ? [] : indexesOf(parent)), messagesIn((parent ?? file).proto).indexOf(proto)];
}

export function isRequired(field: DescField | DescExtension): boolean {
  return field.presence === Presence.LEGACY_REQUIRED;
}

/** Whether a record can leave the field unset, as distinct from zero or empty. */
export function isOptional(field: DescField): boolean {
  return field.presence === Presence.EXPLICIT;
}

/** Of a field's value, of a list's items or of a map's values. */
export function valueWireType(field: DescField | DescExtension): number {
  if (field.message !== undefined) return field.delimitedEncoding ? 3 : 2;
  return field.scalar === undefined ? 0 : scalarOf(field.scalar).wireType;
}

/** Such as `int32`, `repeated shop.Item` or `map<string, bool>`. */
export function typeText(field: DescField | DescExtension): string {
  const value = field.scalar === undefined ? (field.message ?? field.enum).typeName : scalarOf(field.scalar).name;
  if (field.fieldKind === "map") return `map<${scalarOf(field.mapKey).name}, ${value}>`;
  return `${field.fieldKind === "list" ? "repeated " : ""}${valueWireType(field) === 3 ? "group " : ""}${value}`;
}

export function shortMessageOf(error: unknown): string {
  return messageOf(error).slice(0, 1000);
}
