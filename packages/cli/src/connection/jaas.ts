const COMMENT = String.raw`//.*|/\*[^]*?(?:\*/|$)`;
const VALUE = String.raw`"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([\p{L}\w$.-]+)(?=[\s;]|$)`;
/** A comment, or a word with its value if it has one. Matching every word keeps the search linear. */
const TOKEN = new RegExp(String.raw`${COMMENT}|([\w.]+)(?:["']?\s*=\s*(?:${VALUE}))?`, "gu");

const escapes: Readonly<Record<string, string>> = { a: "\x07", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\v" };

/** The value of an option, such as `username`, in the text of `sasl.jaas.config`. As in Kafka, the last one with that name counts. */
export function jaasOption(config: string, name: string): string | undefined {
  return jaasOptions(config).get(name);
}

export function jaasOptions(config: string): Map<string, string> {
  const options = new Map<string, string>();
  for (const [, word, double, single, bare] of config.matchAll(TOKEN)) {
    const value = double ?? single ?? bare;
    if (word !== undefined && value !== undefined) options.set(word, unescaped(value));
  }
  return options;
}

/** Kafka reads the text with Java's StreamTokenizer, which has these escapes. */
function unescaped(value: string): string {
  return value.replaceAll(/\\(?:([0-3][0-7]{2}|[0-7]{1,2})|(.))/g, (_, octal: string | undefined, letter: string) =>
    octal === undefined ? (escapes[letter] ?? letter) : String.fromCharCode(Number.parseInt(octal, 8)),
  );
}
