import type { DescMessage, Registry } from "@bufbuild/protobuf";
import * as pb from "@bufbuild/protobuf/wkt";
import { FieldDescriptorProto_Label as Label, FieldDescriptorProto_Type as Type } from "@bufbuild/protobuf/wkt";
import { SchemaError } from "../errors.ts";
import { schemaLimits } from "../limits.ts";
import type { LoadedFile } from "./load.ts";
import { messagesIn, type Name } from "./names.ts";
import { forOptions, printOptions } from "./options.ts";
import type { Declaration } from "./parse-text.ts";
import { camelCase, maxFieldNumber, scalarOf, scalarsByName } from "./scalars.ts";
import { isIdentifier, quote } from "./tokens.ts";

/**
 * A descriptor as .proto text, in which every message has the same indexes. Messages come before enums, because
 * `@kafkajs/confluent-schema-registry` uses the first declaration.
 * @param normalize also sorts imports, fields, enum values and reservations
 */
export function printFile(loaded: LoadedFile, normalize: boolean): string {
  return new Printer(loaded, normalize).print();
}

/** A type with one of these names has to be written with a leading dot. */
const keywords = new Set("optional required repeated group map message enum extend extensions oneof option reserved stream".split(" "));

/** The messages of one scope. Those of maps and groups are declared by their fields, and the others have to be printed between them. */
interface Scope {
  readonly name: Name;
  readonly implied: ReadonlyMap<string, pb.DescriptorProto>;
  /** Not printed yet, the next one last. Null stands for one that is implied. */
  readonly left: (pb.DescriptorProto | null)[];
}

class Printer {
  readonly #loaded: LoadedFile;
  readonly #file: pb.FileDescriptorProto;
  readonly #registry: Registry;
  readonly #normalize: boolean;
  readonly #lines: string[] = [];
  #indent = "";
  #bytes = 0;

  constructor(loaded: LoadedFile, normalize: boolean) {
    this.#loaded = loaded;
    this.#file = loaded.file.proto;
    this.#registry = forOptions(loaded.registry);
    this.#normalize = normalize;
  }

  print(): string {
    const file = this.#file;
    const edition = quote((pb.Edition[file.edition] ?? "").replace("EDITION_", ""));
    this.#line(file.syntax === "editions" ? `edition = ${edition};` : `syntax = ${quote(file.syntax || "proto2")};`);
    if (file.package !== "") this.#line(`package ${file.package};`);
    this.#gap();
    const imports = file.dependency.map((name, index) => {
      const kind = file.publicDependency.includes(index) ? "public " : file.weakDependency.includes(index) ? "weak " : "";
      return `import ${kind}${quote(name)};`;
    });
    for (const line of this.#sorted(imports, (text) => text)) this.#line(line);
    for (const name of this.#sorted(file.optionDependency, (text) => text)) this.#line(`import option ${quote(name)};`);
    this.#gap();
    this.#optionLines(file, pb.FileOptionsSchema);
    this.#declarations(this.#scope(this.#loaded.home, file), file);
    for (const service of file.service) this.#service(service);
    return `${this.#lines.join("\n").trimEnd()}\n`;
  }

  #line(text: string): void {
    this.#bytes += this.#indent.length + Buffer.byteLength(text) + 1;
    if (this.#bytes > schemaLimits.bytes) throw new SchemaError(`its text in standard layout has more than ${schemaLimits.bytes} bytes`);
    this.#lines.push(this.#indent + text);
  }

  #gap(): void {
    const last = this.#lines.at(-1) ?? "";
    if (last === "" || last.endsWith("{")) return;
    this.#lines.push("");
    this.#bytes++;
  }

  #block(head: string, body: () => void): void {
    this.#line(`${head} {`);
    this.#indent += "  ";
    body();
    this.#indent = this.#indent.slice(2);
    this.#line("}");
  }

  #sorted<T>(items: readonly T[], key: (item: T) => string | number): readonly T[] {
    return this.#normalize ? sortedBy(items, key) : items;
  }

  #scope(name: Name, within: pb.FileDescriptorProto | pb.DescriptorProto): Scope {
    const fields = [...within.extension, ...("field" in within ? within.field : [])];
    const groups = new Set(fields.filter(({ type }) => type === Type.GROUP).map(({ typeName }) => typeName));
    const implied = new Map<string, pb.DescriptorProto>();
    const left = messagesIn(within).map((message) => {
      const typeName = `.${name.inner([message.name]).full}`;
      if (message.options?.mapEntry !== true && !groups.has(typeName)) return message;
      implied.set(typeName, message);
      return null;
    });
    return { name, implied, left: left.reverse() };
  }

  /** Prints the messages up to the next implied one. */
  #messages(scope: Scope): void {
    for (let message = scope.left.at(-1); message != null; message = scope.left.at(-1)) {
      const next = message;
      scope.left.pop();
      this.#gap();
      this.#block(`${visibilityOf(next)}message ${next.name}`, () => this.#messageBody(scope.name, next));
    }
  }

  #declarations(scope: Scope, within: pb.FileDescriptorProto | pb.DescriptorProto): void {
    this.#messages(scope);
    for (const type of this.#sorted(within.enumType, ({ name }) => name)) this.#enum(type);
    for (const field of within.extension) {
      this.#gap();
      this.#block(`extend ${this.#typeName(scope.name, field.extendee)}`, () => this.#field(scope, field, false));
      this.#messages(scope);
    }
  }

  #messageBody(outer: Name, message: pb.DescriptorProto): void {
    const scope = this.#scope(outer.inner([message.name]), message);
    this.#optionLines(message, pb.MessageOptionsSchema);
    const reserved = message.reservedRange.map(({ start, end }) => ({ start, end: end - 1 }));
    this.#reserved(reserved, message.reservedName, maxFieldNumber);
    for (const range of this.#sorted(message.extensionRange, ({ start }) => start)) {
      const options = bracketed(this.#options(range, pb.ExtensionRangeOptionsSchema));
      this.#line(`extensions ${rangeText(range.start, range.end - 1, maxFieldNumber)}${options};`);
    }
    const members = new Map<pb.OneofDescriptorProto | pb.FieldDescriptorProto, pb.FieldDescriptorProto[]>();
    for (const field of this.#sorted(message.field, ({ number }) => number)) {
      const member = (Object.hasOwn(field, "oneofIndex") && !field.proto3Optional ? message.oneofDecl[field.oneofIndex] : null) ?? field;
      if (members.get(member)?.push(field) === undefined) members.set(member, [field]);
    }
    for (const [member, fields] of members) {
      if (fields.some(({ typeName }) => scope.implied.has(typeName))) this.#messages(scope);
      if ("number" in member) this.#field(scope, member, false);
      else {
        this.#block(`oneof ${member.name}`, () => {
          this.#optionLines(member, pb.OneofOptionsSchema);
          for (const field of fields) this.#field(scope, field, true);
        });
      }
    }
    this.#declarations(scope, message);
  }

  #field(scope: Scope, field: pb.FieldDescriptorProto, inOneof: boolean): void {
    const options = this.#options(field, pb.FieldOptionsSchema);
    if (Object.hasOwn(field, "jsonName") && field.jsonName !== camelCase(field.name) && field.extendee === "")
      options.unshift(`json_name = ${quote(field.jsonName)}`);
    if (Object.hasOwn(field, "defaultValue")) options.unshift(`default = ${defaultText(field)}`);
    const end = `= ${field.number}${bracketed(options)}`;
    const optional = field.proto3Optional || (!inOneof && ["", "proto2"].includes(this.#file.syntax));
    const label = field.label === Label.REPEATED ? "repeated " : field.label === Label.REQUIRED ? "required " : optional ? "optional " : "";
    const typeOf = ({ type, typeName }: pb.FieldDescriptorProto): string =>
      typeName === "" ? scalarOf(type).name : this.#typeName(scope.name, typeName);
    const implied = scope.implied.get(field.typeName);
    if (implied !== undefined && field.type === Type.GROUP) {
      scope.left.pop();
      this.#block(`${label}group ${implied.name} ${end}`, () => this.#messageBody(scope.name, implied));
    } else if (implied?.options?.mapEntry === true) {
      scope.left.pop();
      const types = sortedBy(implied.field, ({ number }) => number).map(typeOf);
      this.#line(`map<${types.join(", ")}> ${field.name} ${end};`);
    } else this.#line(`${label}${typeOf(field)} ${field.name} ${end};`);
  }

  /** A short name that means the same type here. */
  #typeName(scope: Name, absolute: string): string {
    const full = absolute.slice(1);
    const meant = scope.find(absolute, "type");
    const inside = [scope, this.#loaded.home].filter((outer) => full.startsWith(`${outer.full}.`));
    const short = [...inside.map((outer) => full.slice(outer.full.length + 1)), full].find((name) => {
      const [first = ""] = name.split(".", 1);
      return !keywords.has(first) && !scalarsByName.has(first) && scope.find(name, "type") === meant;
    });
    return short ?? absolute;
  }

  #enum(type: pb.EnumDescriptorProto): void {
    this.#gap();
    this.#block(`${visibilityOf(type)}enum ${type.name}`, () => {
      this.#optionLines(type, pb.EnumOptionsSchema);
      this.#reserved(type.reservedRange, type.reservedName, 2 ** 31 - 1);
      // The first value is the default, so it stays first.
      for (const value of this.#sorted(type.value, (each) => (each === type.value[0] ? -Infinity : each.number)))
        this.#line(`${value.name} = ${value.number}${bracketed(this.#options(value, pb.EnumValueOptionsSchema))};`);
    });
  }

  #reserved(ranges: readonly { start: number; end: number }[], names: readonly string[], max: number): void {
    const joined: { start: number; end: number }[] = [];
    for (const { start, end } of this.#sorted(ranges, (range) => range.start)) {
      const last = joined.at(-1);
      if (this.#normalize && last?.end === start - 1) last.end = end;
      else joined.push({ start, end });
    }
    if (joined.length > 0) this.#line(`reserved ${joined.map(({ start, end }) => rangeText(start, end, max)).join(", ")};`);
    const spelled = names.map((name) => (this.#file.syntax === "editions" && isIdentifier(name) ? name : quote(name)));
    if (names.length > 0) this.#line(`reserved ${this.#sorted(spelled, (name) => name).join(", ")};`);
  }

  #service(service: pb.ServiceDescriptorProto): void {
    const side = (stream: boolean, type: string): string => `(${stream ? "stream " : ""}${this.#typeName(this.#loaded.home, type)})`;
    this.#gap();
    this.#block(`service ${service.name}`, () => {
      this.#optionLines(service, pb.ServiceOptionsSchema);
      for (const method of service.method) {
        const head = `rpc ${method.name}${side(method.clientStreaming, method.inputType)} returns ${side(method.serverStreaming, method.outputType)}`;
        if (this.#options(method, pb.MethodOptionsSchema).length === 0) this.#line(`${head};`);
        else this.#block(head, () => this.#optionLines(method, pb.MethodOptionsSchema));
      }
    });
  }

  #options(owner: Declaration, schema: DescMessage): string[] {
    const declared = owner.options === undefined ? [] : printOptions(schema, owner.options, this.#registry);
    return sortedBy([...declared, ...(this.#loaded.undeclared.get(owner) ?? [])], (option) => option.slice(0, option.indexOf(" ")));
  }

  #optionLines(owner: Declaration, schema: DescMessage): void {
    for (const option of this.#options(owner, schema)) this.#line(`option ${option};`);
  }
}

function sortedBy<T>(items: readonly T[], key: (item: T) => string | number): T[] {
  return items.toSorted((a, b) => (key(a) < key(b) ? -1 : key(a) > key(b) ? 1 : 0));
}

function visibilityOf({ visibility }: pb.DescriptorProto | pb.EnumDescriptorProto): string {
  return visibility === pb.SymbolVisibility.VISIBILITY_EXPORT
    ? "export "
    : visibility === pb.SymbolVisibility.VISIBILITY_LOCAL
      ? "local "
      : "";
}

function bracketed(options: readonly string[]): string {
  return options.length === 0 ? "" : ` [${options.join(", ")}]`;
}

function rangeText(first: number, last: number, max: number): string {
  return first === last ? String(first) : `${first} to ${last >= max ? "max" : last}`;
}

export function defaultText({ name, type, defaultValue }: pb.FieldDescriptorProto): string {
  if (type === Type.STRING) return quote(defaultValue);
  // A descriptor has bytes with their escapes.
  const valid = type === Type.BYTES ? !/["\\\n]/.test(defaultValue.replace(/\\./g, "")) : /^[\w.+-]+$/.test(defaultValue);
  if (!valid) throw new SchemaError(`the default of ${name} is not a value of its type`);
  return type === Type.BYTES ? `"${defaultValue}"` : defaultValue;
}
