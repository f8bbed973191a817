import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Issued, TestAuthority, type Wanted } from "../../packages/runtime/src/node/network/tls/certificates.test.kit.ts";

/** A directory with an authority, and certificates as `ottla cert` makes them: each with its key in one file. */
export class CertificateFiles implements AsyncDisposable {
  readonly directory: string;
  readonly authority: TestAuthority;

  private constructor(directory: string, authority: TestAuthority) {
    this.directory = directory;
    this.authority = authority;
  }

  static async create(): Promise<CertificateFiles> {
    const files = new CertificateFiles(await mkdtemp(join(tmpdir(), "ottla-security-")), await TestAuthority.create());
    await writeFile(files.trusted, files.authority.cert);
    return files;
  }

  /** The file with the certificate of the authority. */
  get trusted(): string {
    return join(this.directory, "ca.pem");
  }

  async write(name: string, wanted: Wanted, authority = this.authority): Promise<string> {
    const path = join(this.directory, `${name}.pem`);
    await writeFile(path, pemOf(await authority.issue(wanted)));
    return path;
  }

  ofNode(id: number): Promise<string> {
    return this.write(`node-${id}`, { subject: `CN=node-${id}`, names: ["localhost", "127.0.0.1", `urn:ottla:node:${id}`], days: 90 });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await rm(this.directory, { recursive: true, force: true });
  }
}

function pemOf({ cert, key }: Issued): string {
  return `${cert}\n${key}`;
}
