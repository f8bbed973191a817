import type { Header } from "@ottla/protocol";
import type { TlsOptions } from "../transport/security.ts";

/** Where the schema registry is, and how to log in there. */
export interface SchemaRegistryOptions {
  /** Such as `http://registry:8081`. With several, the next is tried when one does not answer. */
  readonly url: string | readonly string[];
  /** For HTTP basic authentication, with `password`. */
  readonly username?: string;
  /** A function is called before each request. */
  readonly password?: string | (() => string | Promise<string>);
  /** A bearer token, or a function that is asked for one before each request. */
  readonly token?: string | (() => string | Promise<string>);
  /** Sent with each request. */
  readonly headers?: Readonly<Record<string, string>>;
  /**
   * Certificates and key for `https:`, as PEM, or a function that returns the current ones before each request. Without `ca`, Node.js's CAs
   * and those of the client's `tls.ca` are trusted.
   */
  readonly tls?: TlsOptions | (() => TlsOptions);
  /** The CAs that the client trusts for its brokers.
   * @internal */
  readonly clusterTrust?: Pick<TlsOptions, "ca" | "crl"> | (() => Pick<TlsOptions, "ca" | "crl">);
}

/** Where a codec is used. */
export interface CodecContext {
  readonly topic: string;
  readonly part: "key" | "value";
  /** The client's option. It is the same object for all topics of a client, so a codec can key a cache by it. */
  readonly schemaRegistry: SchemaRegistryOptions | undefined;
}

/**
 * A request that a codec needs before it can go on. Its failure never means that a record is bad: the client runs the step again after a
 * pause if the error has `retriable: true`, and otherwise reports the error.
 */
export type CodecStep<R> = ((signal: AbortSignal) => Promise<R>) & {
  /** The size of the encoded value that the step keeps in memory. It counts toward the producer's `maxBufferedBytes`. */
  readonly heldBytes?: number;
};

/** A codec for the keys or values of one topic. It sees headers, and can ask the client to wait for a request. */
export interface TopicCodec<T, Input = T> {
  /** @returns the bytes, or a step that yields them; `value` is read during this call in both cases
   * @throws if the value cannot be encoded */
  encode(value: Input): Uint8Array | CodecStep<Uint8Array>;
  /** The headers to add to a record, in place of others with their names. Read once `encode` has yielded the bytes. */
  readonly headers: readonly Header[];
  /** @returns null if `decode` can be called now, or else a step after which it can; never throws */
  prepareDecode(bytes: Uint8Array, headers: readonly Header[]): CodecStep<void> | null;
  /** @throws if the bytes cannot be decoded */
  decode(bytes: Uint8Array, headers: readonly Header[]): T;
}
