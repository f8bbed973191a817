import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { controlFilePath, localClusterAddresses } from "./control-file.ts";

test("commands find a local cluster's addresses in its control file, and ignore the file of a dead process", async () => {
  const directory = await mkdtemp(join(tmpdir(), "ottla-control-"));
  const addressesWith = (file: object) =>
    writeFile(controlFilePath(directory), JSON.stringify(file)).then(() => localClusterAddresses(directory));
  const bootstrap = ["127.0.0.1:9093", "127.0.0.1:9193"];
  try {
    expect(localClusterAddresses(directory)).toEqual([]);
    expect(await addressesWith({ pid: process.pid, socket: "s", bootstrap })).toEqual(bootstrap);
    expect(await addressesWith({ pid: 2 ** 30, socket: "s", bootstrap })).toEqual([]);
    expect(await addressesWith({ pid: process.pid, socket: "s" })).toEqual([]);
  } finally {
    await rm(directory, { recursive: true });
  }
});
