import { certificateFields, readDerElements } from "./der.ts";

/** The attributes that Java prints by keyword. It prints all others as numeric OIDs. */
const keywords: ReadonlyMap<string, string> = new Map([
  ["2.5.4.3", "CN"],
  ["2.5.4.6", "C"],
  ["2.5.4.7", "L"],
  ["2.5.4.8", "ST"],
  ["2.5.4.9", "STREET"],
  ["2.5.4.10", "O"],
  ["2.5.4.11", "OU"],
  ["0.9.2342.19200300.100.1.1", "UID"],
  ["0.9.2342.19200300.100.1.25", "DC"],
]);

/** UTF8String, PrintableString, T61String, IA5String, GeneralString and BMPString. */
const textTags: ReadonlySet<number> = new Set([0x0c, 0x13, 0x14, 0x16, 0x1b, 0x1e]);

/**
 * The subject of a certificate as Kafka names it, with Java's `X500Principal.getName()`. An e-mail address, for example, appears as its OID
 * with a hexadecimal value: `1.2.840.113549.1.9.1=#16056140622e63,CN=alice`.
 * @param certificate in DER, already parsed by OpenSSL
 */
export function javaName(certificate: Uint8Array): string {
  const parts = [...readDerElements(certificateFields(certificate).subject.content)];
  return parts
    .reverse()
    .map(({ content }) => [...readDerElements(content)].map((attribute) => attributeText(attribute.content)).join("+"))
    .join(",");
}

function attributeText(attribute: Uint8Array): string {
  const [type, value] = readDerElements(attribute);
  if (type === undefined || value === undefined) return "";
  const number = objectIdentifier(type.content);
  const keyword = keywords.get(number);
  if (keyword === undefined || !textTags.has(value.tag)) return `${keyword ?? number}=#${Buffer.from(value.whole).toString("hex")}`;
  // Java reads text of every kind as UTF-8.
  return `${keyword}=${escaped(Buffer.from(value.content).toString("utf8"))}`;
}

/** Puts a backslash before special characters, and before each space at the beginning and the end. */
function escaped(text: string): string {
  return text
    .replace(/[,=+<>#;"\\]/g, "\\$&")
    .replaceAll("\0", "\\00")
    .replace(/^[ \r]+|[ \r]+$/g, (blanks) => blanks.replace(/./gs, "\\$&"));
}

/** Decodes an OID. Each number is encoded in groups of seven bits, and the first encoded number holds the first two components. */
function objectIdentifier(bytes: Uint8Array): string {
  const numbers: bigint[] = [];
  let number = 0n;
  for (const byte of bytes) {
    number = (number << 7n) | BigInt(byte & 0x7f);
    if (byte >= 0x80) continue;
    numbers.push(number);
    number = 0n;
  }
  const [firstTwo = 0n, ...rest] = numbers;
  const first = firstTwo < 80n ? firstTwo / 40n : 2n;
  return [first, firstTwo - first * 40n, ...rest].join(".");
}
