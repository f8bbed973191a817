// Runs the manual's steps for backup and restore as they are written, against an S3 server that containers can reach.

import { once } from "node:events";
import { readFileSync } from "node:fs";
import net, { type AddressInfo } from "node:net";
import { pipeline } from "node:stream";
import { installS3Server, S3Server } from "./s3-server.ts";

export class ManualSteps implements AsyncDisposable {
  readonly #server: S3Server;
  /** Passes connections on to the server, which listens on loopback only. */
  readonly #relay: net.Server;

  /** @param address one of this machine that the containers can reach
   * @returns null after printing why there is no S3 server */
  static async start(address: string): Promise<ManualSteps | null> {
    const whyNot = installS3Server();
    if (whyNot !== null) {
      console.log(`SKIPPED: backup and restore: ${whyNot}`);
      return null;
    }
    const server = await S3Server.start();
    const relay = net.createServer((client) => pipeline(client, net.connect(server.port, "127.0.0.1"), client, () => {}));
    await once(relay.listen(0, address), "listening");
    return new ManualSteps(server, relay);
  }

  private constructor(server: S3Server, relay: net.Server) {
    this.#server = server;
    this.#relay = relay;
  }

  /** The shell commands in a section of a page in docs/operations, as one script. Only the bucket and its keys are those of the test. */
  script(page: string, heading: string): string {
    const text = readFileSync(new URL(`../../docs/operations/${page}`, import.meta.url), "utf8");
    const section = text.split(/^## /m).find((each) => each.startsWith(`${heading}\n`)) ?? "";
    const blocks = Array.from(section.matchAll(/^```sh\n(.*?)^```/gms), ([, commands]) => commands);
    if (blocks.length === 0) throw new Error(`${page} has no commands under "${heading}"`);
    const { address, port } = this.#relay.address() as AddressInfo;
    const { bucket, environment } = this.#server;
    const commands = blocks.join("").replaceAll(/s3:\/\/backups\/([\w-]+)/g, `s3://${bucket}/$1?endpoint=http://${address}:${port}`);
    return `set -eu\nkey=${environment["AWS_ACCESS_KEY_ID"]} secret=${environment["AWS_SECRET_ACCESS_KEY"]}\n${commands}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#relay.close();
    await this.#server.stop();
  }
}
