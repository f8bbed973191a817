import { X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import { Authority, parseIssuedCertificate, revokedEntries, type Subject } from "./index.ts";

const { authority, key } = await Authority.create();
const { authority: stranger, key: strangersKey } = await Authority.create();

test.each<Subject>([
  { kind: "client", name: "billing, CN=admin" },
  { kind: "node", id: 7, hosts: ["ottla-7.example", "127.0.0.1"] },
  { kind: "node", id: 8, hosts: [], role: "broker" },
])("a certificate names its subject, and only its CA has signed it: %j", async (subject) => {
  const pem = await authority.issue(subject, 30);
  expect(parseIssuedCertificate(pem).subject).toEqual(subject);
  expect(new X509Certificate(pem).verify(new X509Certificate(authority.certificate).publicKey)).toBe(true);
  expect([await authority.hasSigned(pem), await stranger.hasSigned(pem)]).toEqual([true, false]);
});

test("a CA opens only with its own key", async () => {
  const opened = await Authority.open(authority.certificate, key);
  expect(await authority.hasSigned(await opened.issue({ kind: "client", name: "ann" }, 1))).toBe(true);
  await expect(Authority.open(authority.certificate, strangersKey)).rejects.toThrow("belongs to another certificate");
});

test("a new revocation list keeps the earlier entries, each once", async () => {
  const list = await authority.revoke(await authority.revoke(null, ["41", "42"]), ["42", "43"]);
  expect(revokedEntries(list).map(({ serialNumber }) => serialNumber)).toEqual(["41", "42", "43"]);
});
