import { strict as assert } from "node:assert";
import { asBuffer } from "../../../as-buffer.ts";

/** A value in DER, the encoding of certificates. */
export interface DerElement {
  readonly tag: number;
  readonly content: Uint8Array;
  /** The content with its tag and length. */
  readonly whole: Uint8Array;
}

export const INTEGER = 0x02;
export const SEQUENCE = 0x30;
export const UTC_TIME = 0x17;
export const GENERALIZED_TIME = 0x18;

/** Reads consecutive values. The bytes are not validated, because OpenSSL has parsed them before. */
export function* readDerElements(bytes: Uint8Array): Generator<DerElement, undefined> {
  const buffer = asBuffer(bytes);
  for (let at = 0; at < buffer.length;) {
    const tag = buffer.readUInt8(at);
    const first = buffer.readUInt8(at + 1);
    // A length of 128 or more is in separate bytes, whose number is in the first byte.
    const lengthBytes = first < 0x80 ? 0 : first & 0x7f;
    const start = at + 2 + lengthBytes;
    const end = start + (lengthBytes === 0 ? first : buffer.readUIntBE(at + 2, lengthBytes));
    yield { tag, content: buffer.subarray(start, end), whole: buffer.subarray(at, end) };
    at = end;
  }
}

/** The fields of the signed part of a certificate (tbsCertificate) or of a certificate revocation list (tbsCertList). */
export function signedFields(der: Uint8Array): DerElement[] {
  const outerSequence = readDerElements(der).next().value;
  const signedPart = outerSequence && readDerElements(outerSequence.content).next().value;
  assert(signedPart, "a certificate or certificate revocation list is empty");
  return [...readDerElements(signedPart.content)];
}

/** @see RFC 5280, section 4.1 */
export function certificateFields(der: Uint8Array): Readonly<Record<"serialNumber" | "issuer" | "subject", DerElement>> {
  const fields = signedFields(der);
  // An optional version comes first; then the serial number, the signature algorithm, the issuer, the validity and the subject.
  if (fields[0]?.tag !== INTEGER) fields.shift();
  const [serialNumber, , issuer, , subject] = fields;
  assert(serialNumber && issuer && subject, "a certificate lacks a field");
  return { serialNumber, issuer, subject };
}

/** Parses a time: `YYMMDDhhmmssZ` (UTCTime), or `YYYYMMDDhhmmssZ` (GeneralizedTime, used from 2050 on).
 * @returns milliseconds since the Unix epoch */
export function parseDerTime({ tag, content }: DerElement): number {
  const text = Buffer.from(content).toString("latin1");
  const [, year, month, day, hour, minute, second] = /^(\d+)(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/.exec(text) ?? [];
  const century = tag === UTC_TIME ? (Number(year) < 50 ? "20" : "19") : "";
  return Date.parse(`${century}${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
}
