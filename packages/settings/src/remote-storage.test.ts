import { inspect } from "node:util";
import { expect, test } from "vitest";
import { loadNodeConfig } from "./load.ts";

test.each([
  "",
  "s3://backups",
  "s3://backups/env=prod/shop/?endpoint=http://minio:9000&region=auto&path-style=true&credentials=chain",
  "s3://backups/shop?sse=aws:kms&sse-kms-key-id=arn:aws:kms:eu-west-1:111122223333:key/1234-abcd",
  "file:///mnt/backups",
  "file:///C:/backups",
  "./backups",
  String.raw`D:\backups`,
  String.raw`\\server\share\backups`,
])("remote.storage.url may be %j", (url) => {
  expect(loadNodeConfig({ env: { OTTLA_REMOTE_STORAGE_URL: url } }).config.remoteStorageUrl).toBe(url);
});

test.each([
  ["s3://key:hunter2@backups/shop", "must not contain credentials"],
  ["s3://key:a/b?hunter2@backups/shop", "must not contain credentials"],
  ["s3://backups?secret_access_key=hunter2", "must not contain credentials"],
  ["s3://backups?endpoint=https://key:hunter2%40host", "without credentials"],
  ["s3://backups?hunter2", "must have no options other than endpoint, region"],
  ["s3://backups?credentials=hunter2", "must have environment or chain in the option credentials"],
  ["s3://backups?region=a&region=hunter2", "only once"],
  ["s3://backups?sse-kms-key-id=hunter2", "must have sse=aws:kms"],
  ["s3://minio:9000/hunter2", "must begin with the name of a bucket"],
  ["s3://backups/../hunter2", "must have a prefix of"],
  ["s3:/backups/hunter2", "must be s3://bucket/prefix"],
  ["https://key:hunter2@host/backups", "must be s3://bucket/prefix"],
  ["file://key:hunter2@host/backups", "must have three slashes"],
])("remote.storage.url=%s is refused without being shown", (url, requirement) => {
  const load = (): unknown => loadNodeConfig({ env: { OTTLA_REMOTE_STORAGE_URL: url } });
  expect(load).toThrow(requirement);
  expect(load).toThrow(expect.toSatisfy((error) => !inspect(error, { depth: 9 }).includes("hunter2")));
});

test("a misspelt remote.storage.url does not show its credentials either", () => {
  const load = (): unknown => loadNodeConfig({ env: { OTTLA_REMOTE_STORAGE_URI: "s3://key:hunter2@backups" } });
  expect(load).toThrow("remote.storage.uri=[hidden]");
});
