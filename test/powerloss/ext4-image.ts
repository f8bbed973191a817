import { execFile } from "node:child_process";
import { mkdir, rm, rmdir, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";

const run = promisify(execFile);

/** Calls EXT4_IOC_SHUTDOWN without a flush of the journal. After that nothing more is written to the image, as after a power failure. */
const SHUTDOWN = `
import fcntl, os, struct, sys
fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587D, struct.pack("I", 2))
`;

/** How long the kernel may take to free the loop device of an image that nobody has mounted. */
const RELEASE_TIMEOUT_MS = 30_000;

/** An ext4 file system in a file, on which a power failure can be simulated. */
export class Ext4Image implements AsyncDisposable {
  readonly mountPoint: string;
  readonly #folder: string;
  readonly #image: string;
  #mounted = false;

  private constructor(folder: string) {
    this.#folder = folder;
    this.#image = join(folder, "disk.img");
    this.mountPoint = join(folder, "mounted");
  }

  /** @param folder a new folder for the image, which is removed at the end
   * @throws Error that says what this machine lacks */
  static async make(folder: string, bytes: number): Promise<Ext4Image> {
    const image = new Ext4Image(folder);
    try {
      await mkdir(folder, { recursive: true });
      await writeFile(image.#image, "");
      await truncate(image.#image, bytes);
      await run("mkfs.ext4", ["-q", "-F", image.#image]);
      await image.mount();
      await run("python3", ["-c", "import fcntl"]);
      return image;
    } catch (error) {
      await image[Symbol.asyncDispose]();
      throw error;
    }
  }

  async mount(): Promise<void> {
    await mkdir(this.mountPoint);
    // With the option `loop` the loop device is freed by the unmount.
    await run("mount", ["-o", "loop", this.#image, this.mountPoint]);
    this.#mounted = true;
  }

  async cutPower(): Promise<void> {
    await run("python3", ["-c", SHUTDOWN, this.mountPoint]);
  }

  /** Unmounts the image in all mount namespaces, so that the next mount reads it anew. */
  async unmount(): Promise<void> {
    await run("umount", [this.mountPoint]);
    this.#mounted = false;
    // A mount namespace that was made meanwhile, as for a container, has a copy of the mount. That keeps the file system alive, and after a
    // power cut the next mount would get the one that is shut down. Removing the mount point detaches all copies.
    await rmdir(this.mountPoint);
    const deadlineMs = performance.now() + RELEASE_TIMEOUT_MS;
    while ((await run("losetup", ["--associated", this.#image])).stdout !== "") {
      if (performance.now() > deadlineMs) throw new Error(`${this.#image} is still in use ${RELEASE_TIMEOUT_MS} ms after it was unmounted`);
      await delay(50);
    }
  }

  /** Ends the use of the image, and keeps its file. */
  async detach(): Promise<void> {
    // The unmount is lazy, because a process may still have files open.
    if (this.#mounted) await run("umount", ["--lazy", this.mountPoint]);
    this.#mounted = false;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.detach();
    await rm(this.#folder, { recursive: true, force: true });
  }
}
