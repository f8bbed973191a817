import { resolve } from "node:path";
import { type Disk, messageOf, readWhole, splitRevocationLists, type TlsKeys, withPemLines } from "@ottla/host";
import { type NodeConfig, openSslCiphers } from "@ottla/settings";
import { holdsCertificate, holdsKey, decodePem, whyNoCertificate } from "./pem.ts";

/** Reads the key, certificates and revocation lists that the `ssl.…` settings name.
 * @param config the effective settings of the listener
 * @returns null if they name neither a certificate nor a trusted authority
 * @throws Error naming the setting */
export async function readKeys(disk: Disk, config: NodeConfig): Promise<TlsKeys | null> {
  const own = await readKeystore(disk, config);
  const ca = await readPem(disk, "truststore", config.sslTruststoreLocation, config.sslTruststoreCertificates);
  if (own === null && ca === null) return null;
  const crls = await readCrls(disk, config);
  const [oldest = "TLSv1.2", newest = oldest] = [...config.sslEnabledProtocols].sort() as ("TLSv1.2" | "TLSv1.3")[];
  return {
    ...own,
    ...(ca === null ? {} : { ca }),
    ...(crls === null ? {} : { crls }),
    minVersion: oldest,
    maxVersion: newest,
    ciphers: openSslCiphers(config.sslCipherSuites),
  };
}

async function readKeystore(disk: Disk, config: NodeConfig): Promise<Pick<TlsKeys, "cert" | "key" | "pfx" | "passphrase"> | null> {
  const { sslKeystoreLocation: location, sslKeystoreCertificateChain: chain } = config;
  if (location !== "" && config.sslKeystoreType === "PKCS12")
    return { pfx: await read(disk, "ssl.keystore.location", location), passphrase: config.sslKeystorePassword.reveal() };
  const cert = await readPem(disk, "keystore", location, chain);
  if (cert === null) return null;
  const key = await readKey(disk, config, cert);
  return { cert, key, ...(config.sslKeyPassword.isEmpty ? {} : { passphrase: config.sslKeyPassword.reveal() }) };
}

/** @param cert the content of `ssl.keystore.location`: the private key may be in the same file */
async function readKey(disk: Disk, config: NodeConfig, cert: string): Promise<string> {
  const { sslKeystoreLocation: location, sslKeyLocation: ownFile, sslKeystoreKey: inline } = config;
  if (holdsKey(cert)) return cert;
  const key = ownFile === "" ? withPemLines(inline.reveal()) : decodePem(await read(disk, "ssl.key.location", ownFile));
  if (holdsKey(key)) return key;
  if (ownFile !== "") throw new Error(`ssl.key.location=${ownFile} contains no PEM private key`);
  throw new Error(
    location === ""
      ? "ssl.keystore.key must hold the private key of ssl.keystore.certificate.chain, in PEM"
      : `ssl.keystore.location=${location} cannot be used: it contains a certificate without its private key; set ssl.key.location to the key file`,
  );
}

async function readPem(disk: Disk, store: "keystore" | "truststore", location: string, inline: string): Promise<string | null> {
  if (location === "") {
    if (inline === "") return null;
    if (holdsCertificate(inline)) return withPemLines(inline);
    // The setting is ssl.keystore.certificate.chain or ssl.truststore.certificates.
    throw new Error(
      `ssl.${store}.certificate${store === "keystore" ? ".chain" : "s"} must hold certificates in PEM, not the name of a file`,
    );
  }
  const bytes = await read(disk, `ssl.${store}.location`, location);
  const pem = decodePem(bytes);
  if (holdsCertificate(pem)) return pem;
  throw new Error(`ssl.${store}.location=${location} cannot be used: ${whyNoCertificate(store, bytes)}`);
}

/** Reads the lists of revoked certificates. */
async function readCrls(disk: Disk, { sslCrlLocation: location }: NodeConfig): Promise<readonly string[] | null> {
  if (location === "") return null;
  const lists = splitRevocationLists(decodePem(await read(disk, "ssl.crl.location", location)));
  if (lists !== null) return lists;
  throw new Error(
    `ssl.crl.location=${location} contains no certificate revocation list in PEM format; convert a DER file with openssl crl -inform DER -in FILE -out FILE.pem`,
  );
}

async function read(disk: Disk, setting: string, location: string): Promise<Uint8Array> {
  let found: Uint8Array | null;
  try {
    found = await readWhole(disk, resolve(location));
  } catch (error) {
    throw new Error(`${setting}=${location} cannot be read: ${messageOf(error)}`, { cause: error });
  }
  if (found === null) throw new Error(`${setting}=${location} does not exist`);
  return found;
}
