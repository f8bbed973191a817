import { SchemaError } from "../errors.ts";

const token = /\s+|\/\/[^\n]*|\/\*|[A-Za-z_]\w*|\.?\d(?:[eE][+-]\d|[\w.])*|["']|[^]/y;
const escape = /\\(?:([0-7]{1,3})|[xX]([\da-fA-F]{1,2})|u([\da-fA-F]{4})|U(00(?:0[\da-fA-F]|10)[\da-fA-F]{4})|([^]))/g;
const escapedBytes = new Map(Object.entries({ a: 7, b: 8, f: 12, n: 10, r: 13, t: 9, v: 11, "\\": 92, "'": 39, '"': 34, "?": 63 }));

export function isIdentifier(text: string): boolean {
  return /^[A-Za-z_]\w*$/.test(text);
}

/** The tokens of a .proto file, without comments. At the end, `next` is empty. */
export class Tokens {
  next = "";
  readonly #text: string;
  #start = 0;
  #end = 0;

  constructor(text: string) {
    this.#text = text;
    this.take();
  }

  take(): string {
    const taken = this.next;
    do {
      this.#start = token.lastIndex = this.#end;
      this.next = token.exec(this.#text)?.[0] ?? "";
      this.#end += this.next.length;
      if (this.next === "/*") {
        const close = this.#text.indexOf("*/", this.#end);
        if (close < 0) throw this.error("the comment has no end");
        this.#end = close + 2;
      }
    } while (/^(?:\s|\/[/*])/.test(this.next));
    if (this.atString()) this.#finishString();
    return taken;
  }

  /** The token after `next`. */
  peek(): string {
    const { next } = this;
    const [start, end] = [this.#start, this.#end];
    this.take();
    const peeked = this.next;
    this.next = next;
    this.#start = start;
    this.#end = end;
    return peeked;
  }

  #finishString(): void {
    for (let at = this.#end; at < this.#text.length && this.#text[at] !== "\n"; at++) {
      if (this.#text[at] === "\\") at++;
      else if (this.#text[at] === this.next) {
        this.#end = at + 1;
        this.next = this.#text.slice(this.#start, this.#end);
        return;
      }
    }
    throw this.error("the string has no closing quote");
  }

  accept(word: string): boolean {
    if (this.next !== word) return false;
    this.take();
    return true;
  }

  expect(word: string): void {
    if (!this.accept(word)) throw this.expected(`"${word}"`);
  }

  identifier(): string {
    if (!isIdentifier(this.next)) throw this.expected("a name");
    return this.take();
  }

  /** Such as `a.b.C` or `.a.b.C`. */
  dottedName(): string {
    let name = (this.accept(".") ? "." : "") + this.identifier();
    while (this.accept(".")) name += `.${this.identifier()}`;
    return name;
  }

  integer(min: bigint | number, max: bigint | number): bigint {
    const sign = this.accept("-") ? -1n : 1n;
    if (!/^(?:0[xX][\da-fA-F]{1,32}|0[0-7]{0,32}|[1-9]\d{0,32})$/.test(this.next)) throw this.expected("an integer");
    const value = sign * BigInt(this.next.replace(/^0(?=\d)/, "0o"));
    if (value < min || value > max) throw this.error(`${value} is not between ${min} and ${max}`);
    this.take();
    return value;
  }

  atString(): boolean {
    return this.next.startsWith('"') || this.next.startsWith("'");
  }

  /** Adjacent strings are one. */
  string(): Buffer {
    if (!this.atString()) throw this.expected("a string in quotes");
    let bytes = "";
    while (this.atString()) bytes += this.#unescaped(this.take().slice(1, -1));
    return Buffer.from(bytes, "latin1");
  }

  #unescaped(text: string): string {
    const asBytes = (part: string): string => Buffer.from(part).toString("latin1");
    return asBytes(text).replace(escape, (all, octal?: string, hex?: string, short?: string, long?: string, letter?: string) => {
      const point = short ?? long;
      if (point !== undefined) return asBytes(String.fromCodePoint(parseInt(point, 16)));
      const byte = octal !== undefined ? parseInt(octal, 8) : hex !== undefined ? parseInt(hex, 16) : escapedBytes.get(letter ?? "");
      if (byte === undefined) throw this.error(`${all} is not an escape sequence`);
      return String.fromCharCode(byte & 255);
    });
  }

  expected(what: string): SchemaError {
    return this.error(`expected ${what}, found ${this.next === "" ? "the end of the text" : JSON.stringify(this.next.slice(0, 40))}`);
  }

  error(problem: string): SchemaError {
    return new SchemaError(`line ${this.#text.slice(0, this.#start).split("\n").length}: ${problem}`);
  }
}

/** The inside of a string literal for any bytes, as protoc writes it. */
export function escapeBytes(bytes: Uint8Array): string {
  return Buffer.from(bytes)
    .toString("latin1")
    .replace(/[^ -~]|["'\\]/g, escapeCharacter);
}

export function quote(text: string): string {
  return `"${text.replace(/[^ -~\u0080-\uffff]|["\\]/g, escapeCharacter)}"`;
}

function escapeCharacter(character: string): string {
  const code = character.charCodeAt(0);
  const letter = code === 10 ? "n" : code === 13 ? "r" : code === 9 ? "t" : `"'\\`.includes(character) ? character : null;
  return `\\${letter ?? code.toString(8).padStart(3, "0")}`;
}
