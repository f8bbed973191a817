import { mkdir } from "node:fs/promises";
import { pathToFileURL } from "node:url";
import { installS3Server, S3Server } from "../support/s3-server.ts";

/** An empty object store for processes: an S3 server, or a directory. */
export class Store implements AsyncDisposable {
  readonly url: string;
  /** Null for a directory. */
  readonly server: S3Server | null;

  private constructor(url: string, server: S3Server | null) {
    this.url = url;
    this.server = server;
  }

  /** @param directory is also used in place of an S3 server that cannot be installed */
  static async start(kind: "s3" | "directory", directory: string): Promise<Store> {
    if (kind === "s3") {
      const whyNot = installS3Server();
      if (whyNot === null) {
        const server = await S3Server.start();
        return new Store(server.url("shop"), server);
      }
      console.log(`Skipped: the S3 server, which a directory replaces (${whyNot})`);
    }
    await mkdir(directory, { recursive: true });
    return new Store(pathToFileURL(directory).href, null);
  }

  /** The variables that a process needs. */
  get env(): Readonly<Record<string, string>> {
    return this.server?.environment ?? {};
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.server?.stop();
  }
}
