// The part of this package that the console's page needs. The page is bundled with it in place of the index, which needs Node.js.

export { parseDurationMs } from "./duration.ts";
export { parseSizeBytes } from "./size.ts";
