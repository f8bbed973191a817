import { Authority, type IssuedCertificate, parseIssuedCertificate, revokedEntries, type Subject } from "@ottla/certificates";
import { chown, readdir, readFile, rename, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { makeDirectories, messageOf } from "@ottla/host";
import { certificateName } from "./subject.ts";

/**
 * The certificates of one cluster as files: `ca.pem`, `ca-key.pem`, `crl.pem` with the list of revoked ones, and one file with certificate
 * and key for each node and client.
 */
export class CertificateDirectory {
  readonly path: string;
  readonly authorityFile: string;
  readonly authorityKeyFile: string;
  readonly revocationsFile: string;
  #authority: Promise<Authority> | null = null;

  constructor(path: string) {
    this.path = path;
    this.authorityFile = join(path, "ca.pem");
    this.authorityKeyFile = join(path, "ca-key.pem");
    this.revocationsFile = join(path, "crl.pem");
  }

  fileOf(subject: Subject): string {
    return join(this.path, `${certificateName(subject)}.pem`);
  }

  /** All certificates of nodes and clients, sorted by file name. */
  async listIssued(): Promise<IssuedCertificate[]> {
    const names = (await readdir(this.path).catch(nothingIfMissing)) ?? [];
    const certificateNames = names.filter((name) => /^(node|client)-.+\.pem$/.test(name));
    certificateNames.sort((one, other) => one.localeCompare(other, "en", { numeric: true }));
    const list = await readIfThere(this.revocationsFile);
    const revoked = new Set(list === null ? [] : revokedEntries(list).map(({ serialNumber }) => serialNumber));
    return Promise.all(certificateNames.map((name) => readCertificate(join(this.path, name), revoked)));
  }

  /** Issues a certificate, which replaces an earlier one of the subject. In a new directory it also creates the certificate authority (CA).
   * @throws Error when a file of the authority is missing or wrong, naming it */
  async issue(subject: Subject, days: number): Promise<IssuedCertificate> {
    this.#authority ??= this.#openOrCreateAuthority();
    const pem = await (await this.#authority).issue(subject, days);
    await replaceFile(this.fileOf(subject), pem, 0o600);
    return parseIssuedCertificate(pem);
  }

  /** Adds a certificate to the list of revoked ones.
   * @param file the path of the certificate, which need not be in the directory
   * @throws Error when the file holds no certificate, or one of another authority */
  async revoke(file: string): Promise<IssuedCertificate> {
    const authority = await this.#openAuthority();
    if (authority === null)
      throw new Error(`Cannot revoke ${file}: ${this.path} has no certificate authority (CA); name the CA's folder with --dir`);
    const issued = await readCertificate(file);
    if (!(await authority.hasSigned(await readFile(file, "utf8"))))
      throw new Error(`Cannot revoke ${file}: the authority ${this.authorityFile} has not signed it`);
    await this.#writeRevocationList(authority, [issued.serialNumber]);
    return { ...issued, isRevoked: true };
  }

  async #writeRevocationList(authority: Authority, addedSerialNumbers: readonly string[]): Promise<void> {
    const formerList = await readIfThere(this.revocationsFile);
    await replaceFile(this.revocationsFile, await authority.revoke(formerList, addedSerialNumbers), 0o644);
  }

  /** @returns null for a new directory, which has neither an authority nor any issued certificate */
  async #openAuthority(): Promise<Authority | null> {
    const [certificate, key] = await Promise.all([readIfThere(this.authorityFile), readIfThere(this.authorityKeyFile)]);
    if (certificate !== null && key !== null)
      return await Authority.open(certificate, key).catch((error: unknown) => {
        throw new Error(`Cannot sign with ${this.authorityFile} and ${this.authorityKeyFile}: ${messageOf(error)}`, { cause: error });
      });
    if (certificate === null && key === null && (await this.listIssued()).length === 0) return null;
    throw new Error(
      `Cannot sign certificates: ${certificate === null ? this.authorityFile : this.authorityKeyFile} is missing; put it back, or make a new authority in another folder with --dir`,
    );
  }

  async #openOrCreateAuthority(): Promise<Authority> {
    const authority = (await this.#openAuthority()) ?? (await this.#createAuthority());
    // Write an empty revocation list now, so that nodes can be configured with the file from the start. They then see the first revocation
    // without a restart.
    if ((await readIfThere(this.revocationsFile)) === null) await this.#writeRevocationList(authority, []);
    return authority;
  }

  async #createAuthority(): Promise<Authority> {
    const { authority, key } = await Authority.create();
    // Other users need the certificate of the CA. Each file with a key is private by itself.
    await makeDirectories(this.path, 0o755);
    await writeFile(this.authorityKeyFile, key, { mode: 0o600, flag: "wx" });
    await writeFile(this.authorityFile, authority.certificate, { flag: "wx" });
    return authority;
  }
}

/**
 * Replaces a file atomically, so that a node that reads it meanwhile never gets a certificate without its matching key. The file keeps its
 * owner.
 */
async function replaceFile(file: string, text: string, mode: number): Promise<void> {
  const next = `${file}.new`;
  await rm(next, { force: true });
  await writeFile(next, text, { mode, flag: "wx" });
  const [before, after] = await Promise.all([stat(file).catch(nothingIfMissing), stat(next)]);
  if (before !== null && (before.uid !== after.uid || before.gid !== after.gid)) await chown(next, before.uid, before.gid);
  await rename(next, file);
}

async function readCertificate(file: string, revoked?: ReadonlySet<string>): Promise<IssuedCertificate> {
  const text = await readFile(file, "utf8");
  try {
    return parseIssuedCertificate(text, revoked);
  } catch (error) {
    throw new Error(`Cannot read ${file} as a certificate: ${messageOf(error)}`, { cause: error });
  }
}

function readIfThere(file: string): Promise<string | null> {
  return readFile(file, "utf8").catch(nothingIfMissing);
}

function nothingIfMissing(error: NodeJS.ErrnoException): null {
  if (error.code === "ENOENT") return null;
  throw error;
}
