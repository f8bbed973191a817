import { page } from "./built-page.js";

/** A static file of the web console, compressed with gzip. */
export interface PageFile {
  /** The MIME type. */
  readonly type: string;
  readonly gzip: Uint8Array;
}

/** The static files of the web console, by URL path. */
export const pageFiles: ReadonlyMap<string, PageFile> = new Map(
  Object.entries(page).map(([path, { type, base64 }]) => [path, { type, gzip: Buffer.from(base64, "base64") }]),
);
