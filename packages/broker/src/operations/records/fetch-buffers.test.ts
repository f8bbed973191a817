import { takeBuffer } from "@ottla/host";
import { expect, test } from "vitest";
import { FetchBuffers } from "./fetch-buffers.ts";

const BYTES = 500_000;

test("a fetch's unused buffers are reused immediately, and buffers with records only after release()", () => {
  const buffers = new FetchBuffers();
  const [inVain, records] = [buffers.allocate(BYTES), buffers.allocate(BYTES)];
  buffers.keepFor([records.subarray(100, 200)]);
  expect(takeBuffer(BYTES).buffer === inVain.buffer).toBe(true);
  expect(takeBuffer(BYTES).buffer === records.buffer).toBe(false);
  buffers.release();
  expect(takeBuffer(BYTES).buffer === records.buffer).toBe(true);
});
