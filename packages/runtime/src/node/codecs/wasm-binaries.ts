// The build replaces this module by one that contains the file, so that programs can be bundled: scripts/support/embedded-files.ts.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";

/** The Rust libraries snap and lz4_flex, which the native add-ons use too. */
export function snappyLz4Wasm(): Uint8Array {
  return readFileSync(join(dirname(createRequire(import.meta.url).resolve("@platformatic/wasm-utils")), "native.wasm"));
}
