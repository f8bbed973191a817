import type { ObjectStore, Random } from "@ottla/host";
import { crc32c, pb } from "@ottla/protocol";
import { newDataKey, PACKS } from "./keys.ts";

/** The most objects that are uploaded at once. This number times the object size is about the memory that those requests hold. */
const PUTS_AT_ONCE = 4;

export interface ObjectWriterOptions {
  readonly store: ObjectStore;
  readonly random: Random;
  /** The number of the newest barrier that this broker knows. It becomes part of each key, and tells a collection how old the object is. */
  readonly generation: number;
  readonly objectBytes: number;
  readonly signal: AbortSignal;
}

/** An object that is being filled. */
class NewObject {
  readonly key: string;
  readonly parts: Uint8Array[] = [];
  sizeBytes = 0;

  constructor(key: string) {
    this.key = key;
  }

  add(bytes: Uint8Array): pb.BlobRef {
    const blob = { key: this.key, position: this.sizeBytes, length: bytes.length, crc: crc32c(bytes) };
    this.parts.push(bytes);
    this.sizeBytes += bytes.length;
    return blob;
  }
}

/** Uploads the blobs of one round in the background. A reference that it returns is valid only after {@link finish} has succeeded. */
export class ObjectWriter {
  /** The size of the objects so far. */
  sizeBytes = 0;
  readonly #options: ObjectWriterOptions;
  readonly #puts = new Set<Promise<void>>();
  #pack: NewObject | null = null;
  #failure: { readonly error: unknown } | null = null;

  constructor(options: ObjectWriterOptions) {
    this.#options = options;
  }

  /**
   * Writes blobs as an object of their own.
   * @param prefix the prefix of the partition's keys
   */
  async writeAlone(prefix: string, blobs: readonly Uint8Array[]): Promise<pb.BlobRef[]> {
    const object = this.#newObject(prefix);
    const references = blobs.map((bytes) => object.add(bytes));
    await this.#put(object);
    return references;
  }

  /** Writes blobs into an object that partitions share, because a store charges for each request. */
  async writeShared(blobs: readonly Uint8Array[]): Promise<pb.BlobRef[]> {
    const pack = (this.#pack ??= this.#newObject(PACKS));
    // The bytes are copied, because they may be a small part of a large buffer that the pack would otherwise keep alive.
    const references = blobs.map((bytes) => pack.add(new Uint8Array(bytes)));
    if (pack.sizeBytes >= this.#options.objectBytes) await this.#putPack();
    return references;
  }

  async writeManifest(manifest: pb.Manifest): Promise<pb.BlobRef | undefined> {
    return (await this.writeShared([pb.Manifest.encode(manifest)]))[0];
  }

  /** Resolves once all blobs are stored.
   * @throws the first error of the store */
  async finish(): Promise<void> {
    try {
      await this.#putPack();
    } finally {
      await Promise.all(this.#puts);
    }
    this.#throwIfFailed();
  }

  #newObject(prefix: string): NewObject {
    return new NewObject(newDataKey(prefix, this.#options.generation, this.#options.random));
  }

  async #putPack(): Promise<void> {
    const pack = this.#pack;
    this.#pack = null;
    if (pack !== null) await this.#put(pack);
  }

  /** Resolves when the request has started. */
  async #put({ key, parts, sizeBytes }: NewObject): Promise<void> {
    this.sizeBytes += sizeBytes;
    while (this.#puts.size >= PUTS_AT_ONCE) await Promise.race(this.#puts);
    this.#throwIfFailed();
    const put = this.#options.store
      .put(key, parts, this.#options.signal)
      .catch((error: unknown) => void (this.#failure ??= { error }))
      .finally(() => this.#puts.delete(put));
    this.#puts.add(put);
  }

  #throwIfFailed(): void {
    if (this.#failure !== null) throw this.#failure.error;
  }
}
