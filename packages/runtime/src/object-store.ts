/** A part of an object. */
export interface ByteRange {
  readonly position: number;
  readonly length: number;
}

export interface ListedObject {
  readonly key: string;
  readonly sizeBytes: number;
  /** When the object was written, by the store's own clock. Without it, only the nodes' clocks decide when restore points expire. */
  readonly modifiedMs?: number | undefined;
}

/**
 * A bucket, or a prefix of one. Keys are relative to it, and consist of letters, digits, "-" and "_", with "/" between their parts.
 *
 * Every request has a deadline of its own. A request that fails throws {@link ObjectStoreError} or the reason of its signal, and may have
 * taken effect nevertheless, even later.
 */
export interface ObjectStore {
  /** The store's URL for messages. It has no secrets. */
  readonly url: string;
  /** Creates an object durably. It appears whole or not at all. The caller never uses a key for two contents. */
  put(key: string, parts: readonly Uint8Array[], signal: AbortSignal): Promise<void>;
  /** Reads an object, or a range of at least one byte. The result is shorter if the object ends within the range. */
  get(key: string, range: ByteRange | null, signal: AbortSignal): Promise<Uint8Array>;
  /** The objects whose keys begin with `prefix`, in key order.
   * @param after only keys that are greater than this one; "" for all */
  list(prefix: string, after: string, signal: AbortSignal): AsyncIterable<ListedObject>;
  /** Deletes objects. A missing one is no error. */
  remove(keys: readonly string[], signal: AbortSignal): Promise<void>;
  /** Releases the connections. */
  close(): void;
}

export interface ObjectStoreFactory {
  /** Sends no request.
   * @throws ObjectStoreError "refused" for a URL that cannot be used */
  open(url: string): ObjectStore;
}

export class ObjectStoreError extends Error {
  override readonly name = "ObjectStoreError";
  /** "missing": there is no such object. "refused": the URL, the bucket or the credentials are wrong. "unavailable": a retry may help. */
  readonly kind: "missing" | "refused" | "unavailable";
  /** Whether the store's directory or bucket does not exist. */
  readonly isStoreGone: boolean;

  constructor(kind: ObjectStoreError["kind"], message: string, options?: ErrorOptions & { readonly isStoreGone?: boolean }) {
    super(message, options);
    this.kind = kind;
    this.isStoreGone = options?.isStoreGone ?? false;
  }
}
