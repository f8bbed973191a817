import * as fc from "fast-check";
import { expect, test } from "vitest";
import { uuidFromBytes, uuidFromText, uuidToBytes, uuidToText } from "./ids.ts";

test("an id can be converted to bytes and text and back", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ minLength: 16, maxLength: 16 }), (bytes) => {
      const uuid = uuidFromBytes(bytes);
      expect(uuid).toBe(Buffer.from(bytes).toString("hex"));
      expect(uuidToBytes(uuid)).toEqual(bytes);
      expect(uuidToText(uuid)).toHaveLength(22);
      expect(uuidFromText(uuidToText(uuid))).toBe(uuid);
    }),
  );
});

test("an invalid id is refused with an example of a valid one", () => {
  expect(() => uuidFromBytes(new Uint8Array(15))).toThrow("Cannot read an id from 15 bytes: expected 16");
  for (const text of ["", "short", "AAAAAAAAAAAAAAAAAAAAA=", "AAAAAAAAAAAAAAAAAAAAAB", "A".repeat(23)])
    expect(() => uuidFromText(text)).toThrow("an id is 22 characters of base64url");
});

test("an id is read anew from a Buffer whose bytes have changed", () => {
  const bytes = Buffer.alloc(16, 7);
  uuidFromBytes(bytes);
  bytes[0] = 1;
  expect(uuidFromBytes(bytes)).toBe(`01${"07".repeat(15)}`);
});
