import { assert } from "../assert.ts";
import type { Api, ApiTraits } from "./api.ts";
import { decodeResponseHeader, writeRequestHeader, writeResponseHeader, type RequestHeader, type ResponseHeader } from "./header.ts";
import { MAX_REQUEST_ITEMS, MAX_RESPONSE_ITEMS } from "./limits.ts";
import type { Message } from "./message.ts";
import type { ProducerIdAliases } from "./producer-id-aliases.ts";
import { Reader } from "./reader.ts";
import { Writer } from "./writer.ts";

// All messages share one writer, because encoding is synchronous.
const writer = new Writer();

/** Decodes the body of a request, which begins at byte `at` of the frame. Fields of type bytes are views into the frame.
 * @param version must be one of `api.versions`
 * @throws MalformedFrame */
export function decodeRequest<Req>(api: Api<Req>, version: number, frame: Uint8Array, at: number): Req {
  assertKnown(api, version);
  // Bytes after the last field are ignored, as in Kafka: librdkafka 2.16 sends three extra zeros when it requests the metadata of all
  // topics.
  return api.request.read(version)(new Reader(frame, at, api.request.title(version), MAX_REQUEST_ITEMS));
}

/**
 * Encodes a request with its header.
 * @returns the parts of the frame without its length prefix. Large byte fields are not copied, so do not change them before the frame is
 *   sent
 */
export function encodeRequest<Written>(
  api: Api<unknown, never, Written>,
  version: number,
  header: Pick<RequestHeader, "correlationId" | "clientId" | "unknownTags">,
  request: Written,
  producerIds?: ProducerIdAliases,
): Uint8Array[] {
  writer.producerIds = producerIds;
  return encode(api, api.request, version, request, () => writeRequestHeader(writer, api, { ...header, apiVersion: version }));
}

/** Decodes a response with its header.
 * @param version the version of the request
 * @param aliasProducerId replaces the producer ids that are not safe integers
 * @throws MalformedFrame */
export function decodeResponse<Read>(
  api: Api<unknown, never, never, Read>,
  version: number,
  frame: Uint8Array,
  aliasProducerId?: (id: bigint) => number,
): ResponseHeader & { readonly body: Read } {
  const header = decodeResponseHeader(api, version, frame);
  const reader = new Reader(frame, header.bodyAt, api.response.title(version), MAX_RESPONSE_ITEMS);
  reader.aliasProducerId = aliasProducerId;
  return { ...header, body: decode(api, api.response, version, reader) };
}

/** Encodes a response with its header.
 * @returns the same as {@link encodeRequest} */
export function encodeResponse<Res>(
  api: Api<unknown, Res>,
  version: number,
  correlationId: number,
  response: Res,
  unknownTags: ResponseHeader["unknownTags"] = [],
): Uint8Array[] {
  return encode(api, api.response, version, response, () => writeResponseHeader(writer, api, version, { correlationId, unknownTags }));
}

function decode<R>(api: ApiTraits, message: Message<R, never>, version: number, reader: Reader): R {
  assertKnown(api, version);
  const value = message.read(version)(reader);
  reader.finish();
  return value;
}

function encode<W>(api: ApiTraits, message: Message<unknown, W>, version: number, value: W, writeHeader: () => void): Uint8Array[] {
  try {
    assertKnown(api, version);
    writeHeader();
    message.write(version)(writer, value);
    return writer.finish();
  } finally {
    writer.reset();
    writer.producerIds = undefined;
  }
}

function assertKnown(api: ApiTraits, version: number): void {
  const [min, max] = api.versions;
  assert(min <= version && version <= max, `${api.name} has versions ${min} to ${max}, but not version ${version}`);
}
