import { decodeText, withPemLines } from "@ottla/host";
import { keyConversionCommands } from "@ottla/settings";

/** Decodes a PEM file. The text around its blocks may have any encoding. */
export function decodePem(bytes: Uint8Array): string {
  // OpenSSL needs the line breaks.
  return withPemLines(decodeText(bytes, { lenient: true }));
}

export function holdsCertificate(pem: string): boolean {
  return /-----BEGIN [A-Z0-9 ]*CERTIFICATE-----/.test(pem);
}

export function holdsKey(pem: string): boolean {
  return /-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----/.test(pem);
}

/** For a file that holds no PEM certificate: says which format it has instead and how to convert it, worded to end an error message. */
export function whyNoCertificate(store: "keystore" | "truststore", bytes: Uint8Array): string {
  // Whether the file begins with these bytes; null matches any byte.
  const begins = (...wanted: readonly (number | null)[]): boolean => wanted.every((byte, at) => byte === null || bytes[at] === byte);
  // The shell commands that convert each format.
  const { jksToPkcs12, pkcs12ToPem, derToPem } = keyConversionCommands;
  // The magic number of a Java keystore.
  if (begins(0xfe, 0xed, 0xfe, 0xed))
    return `it is a JKS file; convert it with ${jksToPkcs12}${store === "keystore" ? ", and set ssl.keystore.type=PKCS12" : `, then convert the result with ${pkcs12ToPem}`}`;
  // 0x30 0x82 begins an ASN.1 SEQUENCE with a two-byte length. In a PKCS#12 file the version follows: the integer 3.
  if (begins(0x30, 0x82, null, null, 0x02, 0x01, 0x03))
    return `it is a PKCS12 file; ${store === "keystore" ? "set ssl.keystore.type=PKCS12" : `export its certificates to a PEM file with ${pkcs12ToPem}`}`;
  if (begins(0x30, 0x82)) return `it is in DER format; convert it with ${derToPem}`;
  return holdsKey(decodePem(bytes)) ? "it contains a private key but no certificate" : "it contains no PEM certificate";
}
