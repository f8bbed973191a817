import type { DescEnum, DescField, DescFile, DescMessage } from "@bufbuild/protobuf";
import { getOrCreate } from "@ottla/runtime";
import type { Incompatibility } from "../schema.ts";
import { declaredMessages, isRequired, reachable, typeText, valueWireType } from "./messages.ts";
import { scalarOf, scalars } from "./scalars.ts";

const maxReported = 100;

/** Why `reader` cannot read what `writer` has written. Messages are matched by their full names, and fields by their numbers. */
export function incompatibilities(reader: DescFile, writer: DescFile): Incompatibility[] {
  const found: Incompatibility[] = [];
  const byName = new Map(reachable(declaredMessages(reader)).map((message) => [message.typeName, message]));
  const [readerPackage, writerPackage] = [reader.proto.package, writer.proto.package];
  if (readerPackage !== writerPackage) {
    const message = `The package is "${readerPackage}" for the reader and "${writerPackage}" for the writer, which gives every message another name. Keep the package, or use a new subject.`;
    return [{ path: "", message }];
  }
  for (const written of reachable(declaredMessages(writer))) {
    const read = byName.get(written.typeName);
    if (read !== undefined) compareMessages(read, written, found);
    else if (written.file === writer) {
      const message = `The writer has the message ${written.typeName} and the reader does not, so records of that type cannot be read. Keep the message, under the same name.`;
      found.push({ path: pathOf(written), message });
    }
  }
  return found.slice(0, maxReported);
}

/** The name within the package. */
function pathOf({ typeName, file }: DescMessage): string {
  return file.proto.package === "" ? typeName : typeName.slice(file.proto.package.length + 1);
}

function compareMessages(reader: DescMessage, writer: DescMessage, found: Incompatibility[]): void {
  const writers = new Map(writer.fields.map((field) => [field.number, field]));
  const report = (field: DescField, problem: string): void => {
    const path = `${pathOf(reader)}.${field.name}`;
    if (found.length < maxReported) found.push({ path, message: `The field ${path} (number ${field.number}) ${problem}` });
  };
  for (const field of reader.fields) {
    const written = writers.get(field.number);
    if (isRequired(field) && (written === undefined || !isRequired(written)))
      report(
        field,
        `is required for the reader, and the writer ${written === undefined ? "does not have it" : "may leave it out"}. Make it optional.`,
      );
    else if (written !== undefined) {
      const problem = fieldProblem(field, written);
      if (problem !== null) report(field, problem);
    }
  }
  for (const oneof of reader.oneofs) {
    let first: DescField | undefined;
    for (const field of oneof.fields) {
      const written = writers.get(field.number);
      if (written === undefined) continue;
      first ??= written;
      if (written !== first && (written.oneof === undefined || written.oneof !== first.oneof))
        report(
          field,
          `is in the reader's oneof ${oneof.name} with ${first.name}, but the writer can set both, and one would be lost. Move at most one existing field into a oneof.`,
        );
    }
  }
}

function fieldProblem(reader: DescField, writer: DescField): string | null {
  const types = `is ${typeText(reader)} for the reader and ${typeText(writer)} for the writer`;
  const fix = "Keep the type, or add a field with a new number and reserve this one.";
  if (reader.fieldKind === "map" || writer.fieldKind === "map")
    return readsEntries(reader, writer) ? null : `${types}, whose entries are encoded differently. ${fix}`;
  if (!reads(reader, writer)) {
    if (reader.message !== undefined && writer.message !== undefined) return `${types}, which are different messages. ${fix}`;
    const family = familyOf(writer);
    const others = scalars.filter((scalar) => scalar.family === family).map(({ name }) => name);
    return `${types}, which are encoded differently. ${fix}${others.length > 1 ? ` These types can replace each other: ${others.join(", ")}.` : ""}`;
  }
  if (writer.fieldKind === "list" && reader.fieldKind !== "list" && ![2, 3].includes(valueWireType(writer)))
    return `${types}, and a list of numbers cannot be read as one number. ${fix}`;
  if (isRequired(reader) && reader.enum?.open === false) {
    const unknown = writer.enum === undefined || writer.enum.open ? "any number" : firstUnknown(reader.enum, writer.enum);
    if (unknown !== undefined)
      return `is required, and the writer can set it to ${unknown}, which the reader's ${reader.enum.typeName} lacks. Keep all values, or make the field optional.`;
  }
  return null;
}

/** By reader and writer, since any number of fields can use one pair of enums. */
const compared = new WeakMap<DescEnum, WeakMap<DescEnum, string | undefined>>();

function firstUnknown(reader: DescEnum, writer: DescEnum): string | undefined {
  const results = getOrCreate(compared, reader, () => new WeakMap<DescEnum, string | undefined>());
  if (!results.has(writer)) results.set(writer, writer.values.find(({ number }) => reader.value[number] === undefined)?.name);
  return results.get(writer);
}

/** A field's value, a list's item, or a map's key or value. */
interface Value {
  readonly scalar?: number | undefined;
  readonly message?: DescMessage | undefined;
  readonly delimitedEncoding?: boolean | undefined;
}

function familyOf({ scalar, message, delimitedEncoding }: Value): string {
  if (message !== undefined) return `${delimitedEncoding === true ? "group" : "message"} ${message.typeName}`;
  return scalar === undefined ? "varint" : scalarOf(scalar).family;
}

function reads(reader: Value, writer: Value): boolean {
  if (familyOf(reader) === familyOf(writer)) return true;
  return reader.scalar !== undefined && scalarOf(reader.scalar).name === "bytes" && familyOf(writer).startsWith("message ");
}

/** A map is encoded as a list of messages with the fields 1 and 2. */
function readsEntries(reader: DescField, writer: DescField): boolean {
  const entryOf = (field: DescField): (Value | undefined)[] => {
    if (field.fieldKind === "map") return [{ scalar: field.mapKey }, field];
    const fields = field.fieldKind === "list" && valueWireType(field) === 2 ? (field.message?.fields ?? []) : [];
    const plain =
      fields.length === 2 &&
      fields.every(
        (each) =>
          each.message === undefined &&
          each.fieldKind !== "list" &&
          each.fieldKind !== "map" &&
          !isRequired(each) &&
          each.oneof === undefined,
      );
    return [1, 2].map((number) => (plain ? fields.find((each) => each.number === number) : undefined));
  };
  const written = entryOf(writer);
  return entryOf(reader).every((read, index) => read !== undefined && written[index] !== undefined && reads(read, written[index]));
}
