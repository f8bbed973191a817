// .proto text to a descriptor. protobufjs's parser is not used because it rounds 64-bit defaults and keeps neither public imports nor the
// positions of map entries, on which message indexes depend.

import { create, type DescMessage, type Message } from "@bufbuild/protobuf";
import * as pb from "@bufbuild/protobuf/wkt";
import { FieldDescriptorProto_Label as Label, FieldDescriptorProto_Type as Type } from "@bufbuild/protobuf/wkt";
import { getOrCreate } from "@ottla/runtime";
import { schemaLimits } from "../limits.ts";
import { camelCase, maxFieldNumber, scalarsByName } from "./scalars.ts";
import { escapeBytes, isIdentifier, Tokens } from "./tokens.ts";

/** protoc's limit. */
export const maxMessageNesting = 31;

export interface WrittenOption {
  /** The names of extensions are in parentheses. */
  readonly name: readonly string[];
  /** In Protobuf's text format. */
  readonly value: string;
}

/** The options of one declaration, which can be understood only when all names are known. */
export interface WrittenOptions {
  readonly schema: DescMessage;
  /** The names of the messages around the declaration. */
  readonly scope: readonly string[];
  readonly options: WrittenOption[];
}

export interface Declaration {
  options?: Message | undefined;
}

export interface ParsedText {
  /** Type names are as written. */
  readonly file: pb.FileDescriptorProto;
  readonly options: ReadonlyMap<Declaration, WrittenOptions>;
}

/** Counts the parts of a schema with its references, and throws when they are too many. */
export type CountPart = () => void;

export function parseText(text: string, count: CountPart): ParsedText {
  return new Parser(text, count).parse();
}

const labels = new Map(Object.entries({ optional: Label.OPTIONAL, required: Label.REQUIRED, repeated: Label.REPEATED }));

const editions = new Map(Object.entries({ 2023: pb.Edition.EDITION_2023, 2024: pb.Edition.EDITION_2024 }));
const visibilities = new Map(
  Object.entries({ export: pb.SymbolVisibility.VISIBILITY_EXPORT, local: pb.SymbolVisibility.VISIBILITY_LOCAL }),
);

class Parser {
  readonly #tokens: Tokens;
  readonly #count: CountPart;
  readonly #file = create(pb.FileDescriptorProtoSchema);
  readonly #options = new Map<Declaration, WrittenOptions>();
  #scope: readonly string[] = [];

  constructor(text: string, count: CountPart) {
    this.#tokens = new Tokens(text);
    this.#count = count;
  }

  parse(): ParsedText {
    const tokens = this.#tokens;
    const file = this.#file;
    this.#syntax();
    while (tokens.next !== "") {
      if (tokens.accept(";") || this.#optionStatement(file, pb.FileOptionsSchema)) continue;
      if (file.package === "" && tokens.accept("package")) {
        file.package = tokens.dottedName();
        tokens.expect(";");
      } else if (tokens.accept("import")) this.#import();
      else if (tokens.accept("service")) file.service.push(this.#service());
      else if (tokens.accept("extend")) this.#extend(file.extension, file.messageType);
      else if (!this.#typeDeclaration(file.messageType, file.enumType))
        throw tokens.expected("message, enum, import, option, service, extend or one package");
    }
    return { file, options: this.#options };
  }

  #syntax(): void {
    const tokens = this.#tokens;
    if (tokens.next !== "syntax" && tokens.next !== "edition") return;
    const keyword = tokens.take();
    tokens.expect("=");
    const value = tokens.string().toString();
    const stated = `${keyword} ${JSON.stringify(value.slice(0, 40))}`;
    if (stated === 'syntax "proto3"') this.#file.syntax = value;
    else if (keyword === "edition" && editions.has(value)) Object.assign(this.#file, { syntax: "editions", edition: editions.get(value) });
    else if (stated !== 'syntax "proto2"') throw tokens.error(`${stated} is not supported; use proto2, proto3, or edition 2023 or 2024`);
    tokens.expect(";");
  }

  #import(): void {
    const tokens = this.#tokens;
    const file = this.#file;
    const isRecent = file.edition >= pb.Edition.EDITION_2024;
    this.#count();
    if (isRecent && tokens.accept("option")) file.optionDependency.push(tokens.string().toString());
    else {
      if (tokens.accept("public")) file.publicDependency.push(file.dependency.length);
      else if (!isRecent && tokens.accept("weak")) file.weakDependency.push(file.dependency.length);
      file.dependency.push(tokens.string().toString());
    }
    tokens.expect(";");
  }

  /** @returns false if no message or enum is declared here */
  #typeDeclaration(messages: pb.DescriptorProto[], enums: pb.EnumDescriptorProto[]): boolean {
    const tokens = this.#tokens;
    // A field's type may be called `local` too.
    const hasVisibility =
      this.#file.edition >= pb.Edition.EDITION_2024 && visibilities.has(tokens.next) && /^(message|enum)$/.test(tokens.peek());
    const visibility = hasVisibility ? { visibility: visibilities.get(tokens.take()) } : {};
    if (tokens.accept("message")) messages.push(Object.assign(this.#message(tokens.identifier()), visibility));
    else if (tokens.accept("enum")) enums.push(Object.assign(this.#enum(), visibility));
    else return false;
    return true;
  }

  #block(statement: () => void): void {
    this.#count();
    this.#tokens.expect("{");
    while (!this.#tokens.accept("}")) {
      if (this.#tokens.next === "") throw this.#tokens.expected('"}"');
      if (!this.#tokens.accept(";")) statement();
    }
  }

  #message(name: string): pb.DescriptorProto {
    const tokens = this.#tokens;
    const message = create(pb.DescriptorProtoSchema, { name });
    const outer = this.#scope;
    if (outer.length >= maxMessageNesting) throw tokens.error(`messages are nested more than ${maxMessageNesting} deep`);
    this.#scope = [...outer, name];
    this.#block(() => {
      if (this.#optionStatement(message, pb.MessageOptionsSchema, outer)) return;
      if (this.#typeDeclaration(message.nestedType, message.enumType)) return;
      if (tokens.accept("extend")) this.#extend(message.extension, message.nestedType);
      else if (tokens.accept("oneof")) this.#oneof(message);
      else if (tokens.accept("extensions")) this.#extensionRanges(message);
      else if (tokens.accept("reserved")) {
        for (const [start, last] of this.#reserved(message.reservedName, 1, maxFieldNumber))
          message.reservedRange.push(create(pb.DescriptorProto_ReservedRangeSchema, { start, end: last + 1 }));
      } else message.field.push(this.#field(message.nestedType, "message"));
    });
    this.#scope = outer;
    addSyntheticOneofs(message);
    return message;
  }

  #oneof(message: pb.DescriptorProto): void {
    const oneof = create(pb.OneofDescriptorProtoSchema, { name: this.#tokens.identifier() });
    const oneofIndex = message.oneofDecl.push(oneof) - 1;
    const before = message.field.length;
    this.#block(() => {
      if (this.#optionStatement(oneof, pb.OneofOptionsSchema)) return;
      message.field.push(Object.assign(this.#field(message.nestedType, "oneof"), { oneofIndex }));
    });
    if (message.field.length === before) throw this.#tokens.error(`the oneof ${oneof.name} has no field`);
  }

  #extend(extensions: pb.FieldDescriptorProto[], types: pb.DescriptorProto[]): void {
    const extendee = this.#tokens.dottedName();
    this.#block(() => extensions.push(Object.assign(this.#field(types, "extend"), { extendee })));
  }

  /** @param types where the message of a map's entries or of a group goes */
  #field(types: pb.DescriptorProto[], within: "message" | "oneof" | "extend"): pb.FieldDescriptorProto {
    const tokens = this.#tokens;
    const { syntax } = this.#file;
    const label = labels.get(tokens.next);
    if (label !== undefined) {
      if (within === "oneof") throw tokens.error(`a field of a oneof cannot be ${tokens.next}`);
      if (syntax === "proto3" ? label === Label.REQUIRED : syntax === "editions" && label !== Label.REPEATED)
        throw tokens.error(`"${tokens.next}" is not allowed in ${syntax}; remove it`);
      tokens.take();
    }
    const typeName = tokens.dottedName();
    let entry: pb.FieldDescriptorProto[] | null = null;
    if (typeName === "map" && tokens.accept("<")) {
      if (label !== undefined || within !== "message") throw tokens.error("a map cannot have a label, or be in a oneof or an extension");
      const key = tokens.dottedName();
      if (!scalarsByName.has(key) || ["float", "double", "bytes"].includes(key))
        throw tokens.error(`the key of a map is an integer, bool or string, not ${key}`);
      tokens.expect(",");
      entry = [this.#newField("key", 1, key), this.#newField("value", 2, tokens.dottedName())];
      tokens.expect(">");
    } else if (label === undefined && syntax === "" && within !== "oneof")
      throw tokens.error('a field of proto2 needs optional, required or repeated; for proto3, start the text with syntax = "proto3";');

    const name = tokens.identifier();
    tokens.expect("=");
    const number = Number(tokens.integer(1, maxFieldNumber));
    const isGroup = typeName === "group" && syntax === "";
    const field = isGroup ? this.#newField(name.toLowerCase(), number, name) : this.#newField(name, number, typeName);
    field.label = entry === null ? (label ?? Label.OPTIONAL) : Label.REPEATED;
    if (label === Label.OPTIONAL && syntax === "proto3") field.proto3Optional = true;
    this.#bracketed(() => this.#fieldOption(field, typeName));
    if (isGroup) {
      field.type = Type.GROUP;
      types.push(this.#message(name));
      return field;
    }
    if (entry !== null) {
      field.typeName = `${camelCase(`_${name}`)}Entry`;
      types.push(create(pb.DescriptorProtoSchema, { name: field.typeName, field: entry, options: { mapEntry: true } }));
    }
    tokens.expect(";");
    return field;
  }

  #newField(name: string, number: number, typeName: string): pb.FieldDescriptorProto {
    this.#count();
    const type = scalarsByName.get(typeName)?.type;
    const common = { name, number, label: Label.OPTIONAL, jsonName: camelCase(name) };
    return create(pb.FieldDescriptorProtoSchema, type === undefined ? { ...common, typeName } : { ...common, type });
  }

  #fieldOption(field: pb.FieldDescriptorProto, typeName: string): void {
    const tokens = this.#tokens;
    if (tokens.accept("json_name")) {
      tokens.expect("=");
      field.jsonName = tokens.string().toString();
    } else if (tokens.accept("default")) {
      if (this.#file.syntax === "proto3" || field.label === Label.REPEATED)
        throw tokens.error(`${field.name} cannot have a default: repeated fields and those of proto3 have none`);
      tokens.expect("=");
      field.defaultValue = this.#defaultValue(typeName);
    } else this.#option(field, pb.FieldOptionsSchema);
  }

  #defaultValue(typeName: string): string {
    const tokens = this.#tokens;
    const range = scalarsByName.get(typeName)?.range;
    if (range !== undefined) return String(tokens.integer(...range));
    if (typeName === "string") return tokens.string().toString();
    if (typeName === "bytes") return escapeBytes(tokens.string());
    if (typeName === "bool" && tokens.next !== "true" && tokens.next !== "false") throw tokens.expected("true or false");
    if (typeName !== "float" && typeName !== "double") return tokens.identifier();
    const sign = tokens.accept("-") ? "-" : "";
    if (tokens.accept("nan")) return "nan";
    if (tokens.accept("inf")) return `${sign}inf`;
    if (!/^\.?\d/.test(tokens.next) || Number.isNaN(Number(tokens.next))) throw tokens.expected("a number");
    const value = Number(tokens.take().replace(/^0(?=[0-7]+$)/, "0o"));
    return sign + String(typeName === "float" ? shortestFloat(value) : value).replace("Infinity", "inf");
  }

  #ranges(min: number, max: number): [first: number, last: number][] {
    const tokens = this.#tokens;
    const ranges: [number, number][] = [];
    do {
      this.#count();
      const first = Number(tokens.integer(min, max));
      ranges.push([first, !tokens.accept("to") ? first : tokens.accept("max") ? max : Number(tokens.integer(first, max))]);
    } while (tokens.accept(","));
    return ranges;
  }

  #reserved(names: string[], min: number, max: number): [first: number, last: number][] {
    const tokens = this.#tokens;
    const ranges = tokens.atString() || isIdentifier(tokens.next) ? [] : this.#ranges(min, max);
    if (ranges.length === 0) {
      do {
        this.#count();
        names.push(this.#file.syntax === "editions" ? tokens.identifier() : tokens.string().toString());
      } while (tokens.accept(","));
    }
    tokens.expect(";");
    return ranges;
  }

  #extensionRanges(message: pb.DescriptorProto): void {
    const ranges = this.#ranges(1, maxFieldNumber);
    const shared: Declaration = {};
    this.#bracketed(() => this.#option(shared, pb.ExtensionRangeOptionsSchema));
    this.#tokens.expect(";");
    const written = this.#options.get(shared);
    for (const [start, last] of ranges) {
      const range = create(pb.DescriptorProto_ExtensionRangeSchema, { start, end: last + 1 });
      message.extensionRange.push(range);
      if (written === undefined) continue;
      for (const option of written.options) this.#addOption(range, written.schema, written.scope, option);
    }
  }

  #enum(): pb.EnumDescriptorProto {
    const tokens = this.#tokens;
    const type = create(pb.EnumDescriptorProtoSchema, { name: tokens.identifier() });
    const [min, max] = [-(2 ** 31), 2 ** 31 - 1];
    this.#block(() => {
      if (this.#optionStatement(type, pb.EnumOptionsSchema)) return;
      if (tokens.accept("reserved")) {
        for (const [start, end] of this.#reserved(type.reservedName, min, max))
          type.reservedRange.push(create(pb.EnumDescriptorProto_EnumReservedRangeSchema, { start, end }));
        return;
      }
      this.#count();
      const name = tokens.identifier();
      tokens.expect("=");
      const value = create(pb.EnumValueDescriptorProtoSchema, { name, number: Number(tokens.integer(min, max)) });
      this.#bracketed(() => this.#option(value, pb.EnumValueOptionsSchema));
      tokens.expect(";");
      type.value.push(value);
    });
    return type;
  }

  #service(): pb.ServiceDescriptorProto {
    const tokens = this.#tokens;
    const service = create(pb.ServiceDescriptorProtoSchema, { name: tokens.identifier() });
    this.#block(() => {
      if (this.#optionStatement(service, pb.ServiceOptionsSchema)) return;
      this.#count();
      tokens.expect("rpc");
      const method = create(pb.MethodDescriptorProtoSchema, { name: tokens.identifier() });
      tokens.expect("(");
      if (tokens.accept("stream")) method.clientStreaming = true;
      method.inputType = tokens.dottedName();
      for (const word of [")", "returns", "("]) tokens.expect(word);
      if (tokens.accept("stream")) method.serverStreaming = true;
      method.outputType = tokens.dottedName();
      tokens.expect(")");
      service.method.push(method);
      if (tokens.accept(";")) return;
      this.#block(() => {
        if (!this.#optionStatement(method, pb.MethodOptionsSchema)) throw tokens.expected('"option"');
      });
    });
    return service;
  }

  #bracketed(option: () => void): void {
    if (!this.#tokens.accept("[")) return;
    do option();
    while (this.#tokens.accept(","));
    this.#tokens.expect("]");
  }

  #optionStatement(owner: Declaration, schema: DescMessage, scope = this.#scope): boolean {
    if (!this.#tokens.accept("option")) return false;
    this.#option(owner, schema, scope);
    this.#tokens.expect(";");
    return true;
  }

  #option(owner: Declaration, schema: DescMessage, scope = this.#scope): void {
    const tokens = this.#tokens;
    const name: string[] = [];
    do {
      if (name.length > maxMessageNesting) throw tokens.error(`the name of an option has more than ${maxMessageNesting} parts`);
      if (tokens.accept("(")) {
        name.push(`(${tokens.dottedName()})`);
        tokens.expect(")");
      } else name.push(tokens.identifier());
    } while (tokens.accept("."));
    if (name[0] === "map_entry" || name[0] === "uninterpreted_option") throw tokens.error(`the option ${name[0]} cannot be set by hand`);
    tokens.expect("=");
    this.#addOption(owner, schema, scope, { name, value: this.#optionValue() });
  }

  #addOption(owner: Declaration, schema: DescMessage, scope: readonly string[], option: WrittenOption): void {
    // A long value counts as several parts, because the ranges of one `extensions` statement each get a copy.
    for (let left = option.value.length; left > 0; left -= 100) this.#count();
    const written = getOrCreate(this.#options, owner, () => ({ schema, scope, options: [] }));
    written.options.push(option);
  }

  #optionValue(): string {
    const tokens = this.#tokens;
    if (tokens.atString()) return `"${escapeBytes(tokens.string())}"`;
    if (tokens.next === "{") return this.#optionMessage();
    const sign = tokens.accept("-") ? "-" : "";
    if (!/^\.?\w/.test(tokens.next)) throw tokens.expected("the value of the option");
    return sign + tokens.take();
  }

  #optionMessage(): string {
    const tokens = this.#tokens;
    const words: string[] = [];
    let depth = 0;
    do {
      if (tokens.next === "" || tokens.next === "#") throw tokens.expected('"}"');
      if (tokens.next === "{" || tokens.next === "<") {
        this.#count();
        if (++depth > schemaLimits.nesting) throw tokens.error(`an option is nested more than ${schemaLimits.nesting} deep`);
      } else if (tokens.next === "}" || tokens.next === ">") depth--;
      const word = tokens.take();
      words.push(word, /^[-./[]$/.test(word) || /^[:,./\]]$/.test(tokens.next) || depth === 0 ? "" : " ");
    } while (depth > 0);
    return words.join("");
  }
}

/** In a descriptor, each optional field of proto3 is alone in a oneof, and those come last. */
function addSyntheticOneofs(message: pb.DescriptorProto): void {
  const taken = new Set([...message.field, ...message.oneofDecl].map(({ name }) => name));
  for (const field of message.field) {
    if (!field.proto3Optional) continue;
    let name = field.name.startsWith("_") ? field.name : `_${field.name}`;
    while (taken.has(name)) name = `X${name}`;
    taken.add(name);
    field.oneofIndex = message.oneofDecl.push(create(pb.OneofDescriptorProtoSchema, { name })) - 1;
  }
}

function shortestFloat(value: number): number {
  const float = Math.fround(value);
  for (let digits = 1; digits < 9; digits++) {
    const short = Number(float.toPrecision(digits));
    if (Math.fround(short) === float) return short;
  }
  return Number(float.toPrecision(9));
}
