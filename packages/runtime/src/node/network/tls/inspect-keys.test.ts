import { createCipheriv, createHash } from "node:crypto";
import { expect, test } from "vitest";
import { TestAuthority } from "./certificates.test.kit.ts";
import { inspectKeys } from "./inspect-keys.ts";
import { serverPkcs12 } from "./pkcs12.test.kit.ts";

const authority = await TestAuthority.create();
const mine = await authority.issue({ subject: "CN=node-1", days: 5 });

test("tells when the certificate ends", () => {
  const certificate = inspectKeys(mine);
  expect(certificate?.subject).toBe("CN=node-1");
  expect(certificate?.endsMs).toBeGreaterThan(Date.now() + 4 * 86_400_000);
  expect(inspectKeys({ ca: authority.cert })).toBeNull();
});

test("says what is wrong with keys", async () => {
  expect(() => inspectKeys({ ...mine, key: authority.itself.key })).toThrow("the private key does not match the first certificate");
  expect(() => inspectKeys({ cert: "nothing", key: "nothing" })).toThrow("it holds no certificate and private key in PEM");
  expect(inspectKeys({ pfx: serverPkcs12, passphrase: "hunter2" })?.subject).toBe("CN=server");
  expect(() => inspectKeys({ pfx: serverPkcs12, passphrase: "other" })).toThrow("the password is missing or wrong");
  expect(() => inspectKeys({ pfx: new Uint8Array(10) })).toThrow("it is damaged, or its format does not match its declared type");
});

test("names a wrong password that happens to decrypt the key to nonsense with valid padding", () => {
  const iv = Buffer.alloc(16);
  // This is how PEM derives a key from a password.
  const cipher = createCipheriv("aes-128-cbc", createHash("md5").update("wrong").update(iv.subarray(0, 8)).digest(), iv);
  const body = Buffer.concat([cipher.update("nonsense"), cipher.final()]).toString("base64");
  const headers = `Proc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,${iv.toString("hex")}`;
  const key = `-----BEGIN EC PRIVATE KEY-----\n${headers}\n\n${body}\n-----END EC PRIVATE KEY-----\n`;
  expect(() => inspectKeys({ cert: mine.cert, key, passphrase: "wrong" })).toThrow("the password is missing or wrong");
});
