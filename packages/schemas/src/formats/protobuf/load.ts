import { createFileRegistry, createMutableRegistry, type DescFile, fromBinary, type Registry } from "@bufbuild/protobuf";
import { nestedTypes } from "@bufbuild/protobuf/reflect";
import { type DescriptorProto, type FileDescriptorProto, FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { SchemaError } from "../errors.ts";
import { schemaLimits } from "../limits.ts";
import type { SchemaSource } from "../schema.ts";
import { commonFiles, wellKnownFiles } from "./built-in.ts";
import { checkBytes } from "./check-bytes.ts";
import { shortMessageOf } from "./messages.ts";
import { declareNames, messagesIn, Name, resolveNames } from "./names.ts";
import { forOptions, setCustomOptions, setStandardOptions, type UndeclaredOptions } from "./options.ts";
import { type ParsedText, parseText } from "./parse-text.ts";
import { printFile } from "./print.ts";
import { camelCase } from "./scalars.ts";
import { validate } from "./validate.ts";

export interface LoadedFile {
  readonly file: DescFile;
  /** The types of the file and of all that it imports. */
  readonly registry: Registry;
  /** The file's package. */
  readonly home: Name;
  readonly undeclared: UndeclaredOptions;
}

/** A schema has no file name. Clients that fetch a descriptor call it this. */
const ownName = "default";

/** @returns the file, and its text in standard layout
 * @throws SchemaError */
export function load({ text, references }: Pick<SchemaSource, "text" | "references">): LoadedFile & { readonly text: string } {
  try {
    const first = new Loader(references).load(ownName, text);
    const printed = printFile(first, false);
    if (!isDescriptor(text)) return { ...first, text: printed };
    // A descriptor can say things that no .proto file can. Its text is what is stored, so that is what has to be valid.
    const second = new Loader(references).load(ownName, printed);
    if (outline(first.file.proto) !== outline(second.file.proto))
      throw new SchemaError("no .proto text has the messages of this descriptor in the same order; send the text");
    return { ...second, text: printFile(second, false) };
  } catch (cause) {
    throw new SchemaError(`Invalid Protobuf schema: ${shortMessageOf(cause)}`, { cause });
  }
}

/** Every declaration of a .proto file has a character that base64 lacks. */
function isDescriptor(text: string): boolean {
  return /^[A-Za-z\d+/]+={0,2}$/.test(text.trim());
}

function outline(within: FileDescriptorProto | DescriptorProto): string {
  return messagesIn(within)
    .map((message) => (message.options?.mapEntry === true ? "map" : `${message.name}(${outline(message)})`))
    .join();
}

class Loader {
  readonly #references: ReadonlyMap<string, string>;
  readonly #root = new Name();
  readonly #registry = createMutableRegistry();
  /** Null while a file's imports are being loaded. */
  readonly #files = new Map<string, DescFile | null>();
  #parts = 0;

  constructor(references: SchemaSource["references"]) {
    this.#references = new Map(references.map(({ name, text }) => [name, text]));
  }

  load(name: string, text: string): LoadedFile {
    this.#files.set(name, null);
    const parsed = isDescriptor(text) ? this.#decode(text) : parseText(text, this.#count);
    const proto = parsed.file;
    proto.name = name;
    if (new Set(proto.dependency).size < proto.dependency.length) throw new SchemaError("a file is imported twice");
    const imports = proto.dependency.map((dependency) => this.#import(dependency));
    // Generated code leaves out the files that only declare options, so clients do not register them. Their options stay undeclared.
    const optionImports = proto.optionDependency
      .filter((dependency) => wellKnownFiles.has(dependency) || this.#references.has(dependency) || commonFiles.has(dependency))
      .map((dependency) => this.#import(dependency));
    const visible = new Set(imports);
    for (const file of visible) for (const index of file.proto.publicDependency) visible.add(file.dependencies[index] ?? file);

    const home = declareNames(this.#root, proto);
    resolveNames(home, proto, new Set([name, ...[...visible].map((file) => file.proto.name)]));
    setStandardOptions(parsed, forOptions(this.#registry));
    const file = describe(proto, [...imports, ...optionImports], visible);
    validate(file);
    this.#add(file);
    return { file, registry: this.#registry, home, undeclared: setCustomOptions(parsed, home, forOptions(this.#registry)) };
  }

  readonly #count = (): void => {
    if (++this.#parts > schemaLimits.parts) throw new SchemaError(`it has more than ${schemaLimits.parts} fields, types and options`);
  };

  #decode(base64: string): ParsedText {
    const bytes = Buffer.from(base64, "base64");
    try {
      checkBytes(FileDescriptorProtoSchema, bytes, this.#registry);
    } catch (cause) {
      throw new SchemaError("it is neither .proto text nor a FileDescriptorProto in base64", { cause });
    }
    const file = fromBinary(FileDescriptorProtoSchema, bytes);
    const visit = (within: FileDescriptorProto | DescriptorProto): void => {
      const lists = [
        within.extension,
        within.enumType,
        messagesIn(within),
        ...("field" in within ? [within.field] : [within.dependency, within.optionDependency]),
      ];
      for (const list of [...lists, ...within.enumType.map(({ value }) => value)]) list.forEach(this.#count);
      // Descriptors in generated code have a JSON name only where the text sets one.
      for (const field of "field" in within ? within.field : []) field.jsonName ||= camelCase(field.name);
      messagesIn(within).forEach(visit);
    };
    visit(file);
    if (file.syntax === "proto2") file.syntax = "";
    return { file, options: new Map() };
  }

  #import(name: string): DescFile {
    const known = this.#files.get(name);
    if (known === null) throw new SchemaError(`${name} imports itself, directly or through other files`);
    if (known !== undefined) return known;
    const wellKnown = wellKnownFiles.get(name);
    if (wellKnown !== undefined) {
      for (const { proto } of wellKnown.dependencies) this.#import(proto.name);
      declareNames(this.#root, wellKnown.proto);
      this.#add(wellKnown);
      return wellKnown;
    }
    const text = this.#references.get(name) ?? commonFiles.get(name);
    if (text === undefined) throw new SchemaError(`it imports ${JSON.stringify(name)}; add a reference with that name`);
    try {
      return this.load(name, text).file;
    } catch (cause) {
      throw new SchemaError(`in ${name}: ${shortMessageOf(cause)}`, { cause });
    }
  }

  #add(file: DescFile): void {
    this.#files.set(file.proto.name, file);
    for (const type of nestedTypes(file)) this.#registry.add(type);
  }
}

function describe(proto: FileDescriptorProto, imports: readonly DescFile[], visible: ReadonlySet<DescFile>): DescFile {
  // The library visits an import once for each path to it, which takes exponential time. So it gets a flat list.
  const flat = new Map([...visible].map((file) => [file.proto.name, { ...file, dependencies: [] }]));
  const written = proto.dependency;
  proto.dependency = [...flat.keys()];
  const file = createFileRegistry(proto, (name) => flat.get(name)).getFile(proto.name);
  proto.dependency = written;
  if (file === undefined) throw new SchemaError(`${proto.name} could not be loaded`);
  return Object.assign(file, { dependencies: imports });
}
