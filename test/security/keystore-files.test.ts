import { memoryHost, writeWhole } from "@ottla/host";
import { loadNodeConfig } from "@ottla/settings";
import { expect, test } from "vitest";
import { TestAuthority } from "../../packages/runtime/src/node/network/tls/certificates.test.kit.ts";
import { serverPkcs12 } from "../../packages/runtime/src/node/network/tls/pkcs12.test.kit.ts";
import { Keystore } from "../../packages/node/src/tls/keystore.ts";

const authority = await TestAuthority.create();
const { cert, key } = await authority.issue({ subject: "CN=node-1" });
const other = await authority.issue();
const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);
const der = Buffer.from(cert.replace(/-----[^-]+-----/g, ""), "base64");

/** Opens a keystore whose file holds these bytes, with a truststore that does too if it is given. */
function open(keystore: Uint8Array, truststore: Uint8Array = bytesOf(authority.cert)): Promise<Keystore | null> {
  const { clock, disk } = memoryHost({ seed: 1 });
  const { config } = loadNodeConfig({ flags: { "ssl.keystore.location": "/node.pem", "ssl.truststore.location": "/ca.pem" } });
  return clock.run(
    (async () => {
      await writeWhole(disk, "/node.pem", keystore);
      await writeWhole(disk, "/ca.pem", truststore);
      return Keystore.open(disk, config);
    })(),
  );
}

test.each([
  ["as Windows saves it", Buffer.from(`\ufeff${cert}\n${key}`.replaceAll("\n", "\r\n"))],
  ["as PowerShell joins files", Buffer.from(`\ufeff${cert}\n${key}`.replaceAll("\n", "\r\n"), "utf16le")],
  ["joined without a line break between them", bytesOf(cert.trimEnd() + key)],
  ["with the key first", bytesOf(`${key}\n${cert}`)],
  ["indented, as in a YAML file", bytesOf(`${cert}\n${key}`.replace(/^/gm, "    "))],
])("takes a certificate and its key %s", async (_, file) => {
  expect((await open(file))?.certificate.subject).toBe("CN=node-1");
});

test.each([
  ["without the key", bytesOf(cert), "it contains a certificate without its private key"],
  ["without the certificate", bytesOf(key), "it contains a private key but no certificate"],
  ["with the authority first", bytesOf(`${authority.cert}\n${cert}\n${key}`), "does not match the first certificate"],
  ["with the key of another certificate", bytesOf(`${cert}\n${other.key}`), "does not match the first certificate"],
  ["in PKCS#12", serverPkcs12, "it is a PKCS12 file; set ssl.keystore.type=PKCS12"],
  ["of Java", Uint8Array.of(0xfe, 0xed, 0xfe, 0xed, 0, 0, 0, 2), "it is a JKS file; convert it with keytool"],
  ["in DER", der, "it is in DER format; convert it with openssl x509"],
])("says what is wrong with a keystore %s", async (_, file, why) => {
  await expect(open(file)).rejects.toThrow(`ssl.keystore.location=/node.pem cannot be used: `);
  await expect(open(file)).rejects.toThrow(why);
});

test.each([
  ["that is empty", new Uint8Array(), "it contains no PEM certificate"],
  ["in PKCS#12", serverPkcs12, "it is a PKCS12 file; export its certificates to a PEM file with openssl pkcs12"],
  ["of Java", Uint8Array.of(0xfe, 0xed, 0xfe, 0xed, 0, 0, 0, 2), "it is a JKS file; convert it with keytool"],
])("refuses a truststore %s, which would trust nobody", async (_, file, why) => {
  await expect(open(bytesOf(`${cert}\n${key}`), file)).rejects.toThrow(`ssl.truststore.location=/ca.pem cannot be used: ${why}`);
});

test("a certificate and its key can stand in two files, and are taken over together", async () => {
  const { clock, disk } = memoryHost({ seed: 1 });
  const { config } = loadNodeConfig({ flags: { "ssl.keystore.location": "/tls.crt", "ssl.key.location": "/tls.key" } });
  const write = (file: string, text: string): Promise<void> => clock.run(writeWhole(disk, file, bytesOf(text)));
  await write("/tls.crt", cert);
  await write("/tls.key", key);
  const keystore = await clock.run(Keystore.open(disk, config));
  await write("/tls.crt", other.cert);
  await expect(clock.run(keystore!.refresh())).rejects.toThrow("does not match the first certificate");
  expect(keystore?.certificate.subject).toBe("CN=node-1");
  await write("/tls.key", other.key);
  await clock.run(keystore!.refresh());
  expect(keystore?.certificate.subject).toBe("CN=test");
  await write("/tls.key", cert);
  await expect(clock.run(keystore!.refresh())).rejects.toThrow("ssl.key.location=/tls.key contains no PEM private key");
});
