import assert from "node:assert";
import { createHash } from "node:crypto";
import { type ByteRange, type ListedObject, type ObjectStore, ObjectStoreError, type S3Location } from "@ottla/runtime";
import { assertObjectKey, isObjectKey } from "../../../object-key.ts";
import { S3Client, type S3Options } from "./s3-client.ts";
import { elements, isDocument, textOf } from "./xml.ts";

/** The limit of DeleteObjects. */
const MAX_BATCH_KEYS = 1000;
const PARALLEL_DELETES = 16;
/** The answers of servers without DeleteObjects. */
const NO_BATCHES_STATUSES = [400, 405, 501];

interface Page {
  readonly objects: readonly ListedObject[];
  /** Undefined on the last page. */
  readonly token: string | undefined;
}

/** An object store in a bucket of S3, or of a server with its API. */
export class S3Store implements ObjectStore {
  readonly url: string;
  readonly #prefix: string;
  readonly #client: S3Client;
  readonly #uploadHeaders: Record<string, string> = { "content-type": "application/octet-stream" };
  #deletesBatches = true;

  constructor(url: string, location: S3Location, options: S3Options) {
    this.url = url.replace(/\?.*/s, "");
    this.#prefix = location.prefix;
    this.#client = new S3Client(this.url, location, options);
    if (location.encryption !== undefined) this.#uploadHeaders["x-amz-server-side-encryption"] = location.encryption;
    if (location.kmsKeyId !== undefined) this.#uploadHeaders["x-amz-server-side-encryption-aws-kms-key-id"] = location.kmsKeyId;
  }

  async put(key: string, parts: readonly Uint8Array[], signal: AbortSignal): Promise<void> {
    await this.#client.send(
      { what: `write ${key}`, method: "PUT", key: this.#fullKey(key), headers: this.#uploadHeaders, body: parts, read: () => {} },
      signal,
    );
  }

  async get(key: string, range: ByteRange | null, signal: AbortSignal): Promise<Uint8Array> {
    assert(range === null || range.length > 0, "A range must have at least one byte");
    return await this.#client.download(`read ${key}`, this.#fullKey(key), range, signal);
  }

  async *list(prefix: string, after: string, signal: AbortSignal): AsyncIterable<ListedObject> {
    let token: string | undefined;
    do {
      const query: Record<string, string> = { "list-type": "2", prefix: this.#prefix + prefix };
      if (token !== undefined) query["continuation-token"] = token;
      else if (after > prefix) query["start-after"] = this.#prefix + after;
      const page: Page = await this.#client.send(
        { what: `list "${prefix}"`, method: "GET", key: "", query, read: ({ body }) => this.#readPage(body.toString(), token) },
        signal,
      );
      yield* page.objects.filter(({ key }) => key.startsWith(prefix) && key > after);
      token = page.token;
    } while (token !== undefined);
  }

  async remove(keys: readonly string[], signal: AbortSignal): Promise<void> {
    for (let at = 0; at < keys.length; at += MAX_BATCH_KEYS) {
      const batch = keys.slice(at, at + MAX_BATCH_KEYS);
      const triesBatch = this.#deletesBatches && batch.length > 1;
      if (triesBatch && (await this.#removeBatch(batch, signal))) continue;
      for (let from = 0; from < batch.length; from += PARALLEL_DELETES)
        await Promise.all(batch.slice(from, from + PARALLEL_DELETES).map((key) => this.#removeOne(key, signal)));
      // Only now is it clear that the server objected to the batch and not, say, to the credentials.
      if (triesBatch) this.#deletesBatches = false;
    }
  }

  close(): void {
    this.#client.close();
  }

  #readPage(xml: string, previousToken: string | undefined): Page {
    // S3 may break off a listing after it has sent the status 200.
    if (xml.includes("<ListBucketResult") && !isDocument(xml, "ListBucketResult"))
      throw new ObjectStoreError("unavailable", "the listing is incomplete");
    // Any other page must not count as an empty store.
    if (!isDocument(xml, "ListBucketResult"))
      throw new ObjectStoreError(
        "refused",
        "the response is not a listing; check that the endpoint is an S3 server, and the option path-style",
      );
    const isTruncated = textOf(xml, "IsTruncated") === "true";
    const token = isTruncated ? textOf(xml, "NextContinuationToken") : undefined;
    if (isTruncated && (!token || token === previousToken))
      throw new ObjectStoreError("refused", "the server does not continue a listing; it must support ListObjectsV2");
    const objects = elements(xml, "Contents").flatMap((entry) => {
      const fullKey = textOf(entry, "Key") ?? "";
      const key = fullKey.slice(this.#prefix.length);
      if (!fullKey.startsWith(this.#prefix) || !isObjectKey(key)) return [];
      const modifiedMs = Date.parse(textOf(entry, "LastModified") ?? "");
      return { key, sizeBytes: Number(textOf(entry, "Size") ?? 0), modifiedMs: modifiedMs > 0 ? modifiedMs : undefined };
    });
    return { objects, token };
  }

  /** @returns false if the server does not take the request */
  #removeBatch(keys: readonly string[], signal: AbortSignal): Promise<boolean> {
    // Keys and prefixes have no characters that XML would have to escape.
    const objects = keys.map((key) => `<Object><Key>${this.#fullKey(key)}</Key></Object>`).join("");
    const body = Buffer.from(`<Delete xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Quiet>true</Quiet>${objects}</Delete>`);
    return this.#client.send(
      {
        what: `delete ${keys.length} objects`,
        method: "POST",
        key: "",
        query: { delete: "" },
        headers: { "content-type": "application/xml", "content-md5": createHash("md5").update(body).digest("base64") },
        body: [body],
        alsoAccepted: NO_BATCHES_STATUSES,
        read(response, explain) {
          if (NO_BATCHES_STATUSES.includes(response.status)) {
            // Throttling has the status 400 too, and deleting key by key would make it worse.
            if (explain(response).kind === "unavailable") throw explain(response);
            return false;
          }
          const xml = response.body.toString();
          const failed = elements(xml, "Error").find((error) => textOf(error, "Code") !== "NoSuchKey");
          if (failed !== undefined) throw explain({ ...response, body: Buffer.from(failed) });
          return isDocument(xml, "DeleteResult");
        },
      },
      signal,
    );
  }

  #removeOne(key: string, signal: AbortSignal): Promise<void> {
    return this.#client.send(
      {
        what: `delete ${key}`,
        method: "DELETE",
        key: this.#fullKey(key),
        alsoAccepted: [404],
        read(response, explain) {
          if (response.status === 404 && explain(response).kind !== "missing") throw explain(response);
        },
      },
      signal,
    );
  }

  #fullKey(key: string): string {
    assertObjectKey(key);
    return this.#prefix + key;
  }
}
