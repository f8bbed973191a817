import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { overlapOf } from "./overlap.ts";

test.each([
  ["backup/", pathToFileURL("backup").href, "same"],
  ["backup/new", resolve("backup"), "inside"],
  ["backup-new", "backup", null],
  ["s3://backups/shop/new", "s3://backups/shop?region=eu-west-1", "inside"],
  ["s3://backups", "s3://backups/shop", "around"],
  ["s3://backups/shop2", "s3://backups/shop", null],
  ["s3://backups/shop?endpoint=http://one", "s3://backups/shop?endpoint=http://other", null],
])("%s and %s overlap as %s", (url, other, expected) => {
  expect(overlapOf(url, other)).toBe(expected);
});
