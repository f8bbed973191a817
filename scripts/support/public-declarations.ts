// The compiler writes declarations in a fixed layout: four spaces for each level, and each member's comment on lines of its own.

/** A comment and the member after it, with the lines that are indented further or close a bracket. */
const MEMBER = /^( +)(\/\*\*(?:(?!\*\/)[^])*\*\/)\n(.*\n(?:\1[ })\]>].*\n)*)/gm;
const NAMED_IMPORT = /^(import (?:type )?)\{(.*)\}( from .*\n)/gm;

/** Removes the members that are marked `@internal` from a declaration file, and the imports that only they need. */
export function withoutInternals(declarations: string): string {
  const kept = withoutInternalMembers(declarations);
  const words = new Set(
    withoutComments(kept)
      .replaceAll(NAMED_IMPORT, "")
      .match(/[\w$]+/g),
  );
  return kept.replaceAll(NAMED_IMPORT, (_, start: string, list: string, end: string) => {
    const used = list.split(",").filter((item) => words.has(item.trim().split(" ").at(-1) ?? ""));
    return used.length === 0 ? "" : `${start}{ ${used.join().trim()} }${end}`;
  });
}

function withoutInternalMembers(text: string): string {
  return text.replaceAll(MEMBER, (_, indent: string, comment: string, member: string) => {
    if (!comment.includes("@internal")) return `${indent}${comment}\n${withoutInternalMembers(member)}`;
    // Without any constructor, `new Producer()` would compile.
    return member.startsWith(`${indent}constructor(`) ? `${indent}constructor(internal: never);\n` : "";
  });
}

/** The declaration files that this one imports, relative to it. */
export function importedDeclarations(declarations: string): string[] {
  const imports = withoutComments(declarations).matchAll(/\b(?:from |import\(|import )"(\.[^"]+)\.[jt]s"/g);
  return Array.from(imports, ([, name]) => `${name}.d.ts`);
}

function withoutComments(declarations: string): string {
  return declarations.replaceAll(/^ *\/\*\*[^]*?\*\//gm, "");
}
