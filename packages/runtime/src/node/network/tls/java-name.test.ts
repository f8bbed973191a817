import { X509Certificate } from "node:crypto";
import type { JsonNameParams } from "@peculiar/x509";
import { expect, test } from "vitest";
import { TestAuthority } from "./certificates.test.kit.ts";
import { peerCertificate } from "./peer-certificate.ts";

const authority = await TestAuthority.create();

const email = "1.2.840.113549.1.9.1";
const [street, serialNumber, title, givenName, userId] = ["2.5.4.9", "2.5.4.5", "2.5.4.12", "2.5.4.42", "0.9.2342.19200300.100.1.1"];

// The last column is what X500Principal.getName() of Java 17 gives for the same certificate.
test.each<[string, JsonNameParams, string]>([
  [
    "an e-mail address",
    [{ O: [{ utf8String: "Example" }] }, { CN: [{ utf8String: "alice" }] }, { [email]: [{ ia5String: "alice@example.com" }] }],
    "1.2.840.113549.1.9.1=#1611616c696365406578616d706c652e636f6d,CN=alice,O=Example",
  ],
  [
    "a number, a title and a first name",
    [
      { C: [{ printableString: "DE" }] },
      { [serialNumber]: [{ printableString: "A-7" }] },
      { [title]: [{ utf8String: "Dr." }] },
      { [givenName]: [{ utf8String: "Zoë" }] },
    ],
    "2.5.4.42=#0c045a6fc3ab,2.5.4.12=#0c0344722e,2.5.4.5=#1303412d37,C=DE",
  ],
  [
    "all that Java calls by name",
    [
      { DC: [{ ia5String: "com" }] },
      { [street]: [{ utf8String: "Main 1" }] },
      { ST: [{ utf8String: "Bavaria" }] },
      { L: [{ utf8String: "Köln" }] },
      { [userId]: [{ utf8String: "u1" }] },
    ],
    "UID=u1,L=Köln,ST=Bavaria,STREET=Main 1,DC=com",
  ],
  [
    "a part with two attributes",
    [{ O: [{ utf8String: "Example" }] }, { CN: [{ utf8String: "alice" }], OU: [{ utf8String: "a + b" }] }],
    "CN=alice+OU=a \\+ b,O=Example",
  ],
  ["characters with a meaning", [{ CN: [{ utf8String: '#a=b,"c";<d>\\ #e' }] }], 'CN=\\#a\\=b\\,\\"c\\"\\;\\<d\\>\\\\ \\#e'],
  ["spaces at both ends", [{ CN: [{ utf8String: "  alice  " }] }], "CN=\\ \\ alice\\ \\ "],
  ["an empty value", [{ CN: [{ utf8String: "" }] }], "CN="],
  ["control characters", [{ CN: [{ utf8String: "a\nb\0c" }] }], "CN=a\nb\\00c"],
  ["text that is not UTF-8", [{ CN: [{ bmpString: "aß" }] }], "CN=\\00a\\00\ufffd"],
])("a certificate with %s is named as Java names it", async (_, subject, expected) => {
  const { cert } = await authority.issue({ subject });
  expect(peerCertificate(new X509Certificate(cert)).javaName).toBe(expected);
});

test("the subject in the form of RFC 2253 names an attribute for which the Java name has a number", async () => {
  const subject = [{ CN: [{ utf8String: "alice" }] }, { [email]: [{ ia5String: "a@b.c" }] }];
  const { cert } = await authority.issue({ subject });
  expect(peerCertificate(new X509Certificate(cert)).subject).toBe("emailAddress=a@b.c,CN=alice");
});
