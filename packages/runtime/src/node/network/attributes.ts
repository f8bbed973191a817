import assert from "node:assert";
import type { Metadata } from "@grpc/grpc-js";
import type { Attributes } from "../../network.ts";

const PREFIX = "ottla-";
/** The attribute with a client's credentials has the name that gRPC clients of every language use. */
const AUTHORIZATION = "authorization";

/**
 * Writes the attributes of a session (key-value pairs sent before its first message) into gRPC metadata. Metadata can hold only printable
 * ASCII, so other characters and the percent sign are percent-encoded.
 */
export function writeAttributes(attributes: Attributes, metadata: Metadata): void {
  for (const [name, value] of Object.entries(attributes)) {
    assert(isAttribute(name), `the attribute "${name}" of a session does not begin with "${PREFIX}"`);
    metadata.set(name, encodeText(value));
  }
}

export function readAttributes(metadata: Metadata): Record<string, string> {
  const attributes: Record<string, string> = {};
  for (const [name, value] of Object.entries(metadata.getMap())) {
    if (isAttribute(name) && typeof value === "string") attributes[name] = decodeText(value);
  }
  return attributes;
}

function isAttribute(name: string): boolean {
  return name.startsWith(PREFIX) || name === AUTHORIZATION;
}

export function encodeText(text: string): string {
  // Lone surrogates have no UTF-8 encoding. The pattern matches the percent sign and every character that is not printable ASCII.
  return text.toWellFormed().replaceAll(/[^ -$&-~]/gu, encodeURIComponent);
}

export function decodeText(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    // A client of another implementation may send a percent sign without encoding it.
    return text;
  }
}
