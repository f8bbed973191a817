// The documents of S3 are flat, and the elements that Ottla reads have neither attributes nor CDATA.

const ENTITIES: Readonly<Record<string, string>> = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };

/** The content of each element of this name. */
export function elements(xml: string, name: string): string[] {
  return xml
    .split(`<${name}>`)
    .slice(1)
    .map((rest) => rest.split(`</${name}>`, 1)[0] ?? "");
}

/** The text of the first element of this name. */
export function textOf(xml: string, name: string): string | undefined {
  return elements(xml, name)[0]?.replace(/&(?:#(x[\da-f]{1,4}|\d{1,5})|(\w+));/gi, (whole, code?: string, entity?: string) =>
    code === undefined ? (ENTITIES[entity ?? ""] ?? whole) : String.fromCodePoint(Number(`0${code}`)),
  );
}

/** Whether `xml` is a whole document with this root. */
export function isDocument(xml: string, root: string): boolean {
  return new RegExp(`(?:</${root}>|<${root}(?: [^<>]*)?/>)$`).test(xml.trimEnd().slice(-500));
}
