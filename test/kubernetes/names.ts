import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";

/** How much later a change is seen, because answers are kept for a while. */
const LAG_MS = 3_000;

interface Published {
  /** Several with spaces between them. */
  readonly names: string;
  readonly address: string;
}

/** The names that the DNS of a Kubernetes cluster would answer with, in a file that stands in for `/etc/hosts`. */
export class Names implements Disposable {
  /** For `docker run --volume`. */
  readonly mounts: readonly string[];
  readonly #hosts: string;
  #isClosed = false;

  constructor(directory: string) {
    this.#hosts = join(directory, "hosts");
    const order = join(directory, "nsswitch.conf");
    // A name that is not there does not exist, and nobody else is asked.
    writeFileSync(order, "passwd: files\ngroup: files\nhosts: files\n");
    this.#write([]);
    this.mounts = [`${this.#hosts}:/etc/hosts:ro`, `${order}:/etc/nsswitch.conf:ro`];
  }

  /** Lets this process find the names too. Its mounts must be its own. */
  mountHere(): void {
    for (const mount of this.mounts) {
      const [file = "", at = ""] = mount.split(":");
      execFileSync("mount", ["--bind", file, at]);
    }
  }

  publish(published: readonly Published[]): void {
    setTimeout(() => this.#isClosed || this.#write(published), LAG_MS).unref();
  }

  /** Drops the pending changes, because the directory is about to be removed. */
  [Symbol.dispose](): void {
    this.#isClosed = true;
  }

  #write(published: readonly Published[]): void {
    const lines = published.map(({ names, address }) => `${address} ${names}\n`);
    // In place: the file is mounted, and another one in its place would not be seen.
    writeFileSync(this.#hosts, ["127.0.0.1 localhost\n", ...lines].join(""));
  }
}
