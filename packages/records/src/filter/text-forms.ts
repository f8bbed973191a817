/**
 * The forms in which a text may appear in a record: literally, and with the escapes that Python and PHP write into JSON by default
 * (K\u00f6ln).
 */
export function escapeVariants(text: string): readonly string[] {
  const escaped = text.replaceAll(/[^\0-\x7f]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
  return escaped === text ? [text] : [text, escaped];
}

/** Replaces escapes of JSON, such as \u00f6, \" and \\, with their characters. */
export function unescaped(text: string): string {
  return text.replaceAll(
    /\\(?:u([0-9a-fA-F]{4})|(["\\/]))/g,
    (_, hex: string, literal: string | undefined) => literal ?? String.fromCharCode(Number.parseInt(hex, 16)),
  );
}
