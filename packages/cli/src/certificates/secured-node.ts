import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { LoadedConfig } from "@ottla/settings";
import { CertificateDirectory } from "./directory.ts";
import { certificateName, parseNode } from "./subject.ts";

const ADMINISTRATOR = "admin";
const PASSWORD_BYTES = 18;
const CERTIFICATE_DAYS = 365;

export interface SecuredNode {
  /** The settings of the node, including those for TLS and authentication. */
  readonly loaded: LoadedConfig;
  /** The environment variables that `ottla` commands need to connect to the node. */
  readonly environment: Readonly<Record<string, string>>;
}

/**
 * Configures every listener of a single node for TLS and password authentication. Creates the node's certificate and a password for
 * `admin`, unless they exist.
 * @param load loads the settings of the node, with the given settings as defaults
 * @param path the folder for the certificates and the password file
 */
export async function secureNode(
  load: (settings: Readonly<Record<string, string>>) => Promise<LoadedConfig>,
  path: string,
): Promise<SecuredNode> {
  const directory = new CertificateDirectory(path);
  const secured = {
    "ssl.truststore.location": directory.authorityFile,
    "node.security.protocol": "SSL",
    "grpc.security.protocol": "SSL",
    "http.security.protocol": "SSL",
    "listener.security.protocol.map": "PLAINTEXT:SASL_SSL,SASL_PLAINTEXT:SASL_SSL,SASL_SSL:SASL_SSL,SSL:SSL",
    "authorizer.class.name": "acl",
    "super.users": `User:${ADMINISTRATOR}`,
  };
  // The settings are loaded twice, because the certificate needs node.id. TLS settings are invalid without a keystore, so the first load
  // passes the folder as a placeholder.
  const { config } = await load({ ...secured, "ssl.keystore.location": path });
  // The subject of the node's certificate. An id without host names stands for a node on this machine.
  const node = parseNode(String(config.nodeId));
  const hasCertificate = (await directory.listIssued()).some(({ subject }) => certificateName(subject) === certificateName(node));
  if (!hasCertificate) await directory.issue(node, CERTIFICATE_DAYS);
  const passwordFile = join(path, `${ADMINISTRATOR}-password`);
  const password = await readOrCreatePassword(passwordFile);
  const loaded = await load({
    ...secured,
    // A folder that an earlier version of Ottla created has no revocation list until the next certificate is issued or revoked.
    ...(existsSync(directory.revocationsFile) ? { "ssl.crl.location": directory.revocationsFile } : {}),
    "ssl.keystore.location": directory.fileOf(node),
    "sasl.initial.users": `${ADMINISTRATOR}=${password}`,
  });
  return {
    loaded,
    environment: { OTTLA_TLS_CA: directory.authorityFile, OTTLA_USER: ADMINISTRATOR, OTTLA_PASSWORD_FILE: passwordFile },
  };
}

async function readOrCreatePassword(file: string): Promise<string> {
  try {
    await writeFile(file, `${randomBytes(PASSWORD_BYTES).toString("base64url")}\n`, { mode: 0o600, flag: "wx" });
  } catch (error) {
    if (!(error instanceof Error && "code" in error && error.code === "EEXIST")) throw error;
  }
  return (await readFile(file, "utf8")).trim();
}
