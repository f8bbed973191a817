import { randomBytes, randomUUID } from "node:crypto";
import { nodeClock, type ObjectStore } from "@ottla/host";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { listed, objectStoreContract } from "../../packages/host/src/contract/object-store-contract.ts";
import { NodeDisk } from "../../packages/host/src/node/disk/node-disk.ts";
import { nodeObjectStores } from "../../packages/host/src/node/object-stores/node-object-stores.ts";
import { installS3Server, S3Server } from "./s3-server.ts";

const whyNot = installS3Server();
const { signal } = new AbortController();

describe.skipIf(whyNot !== null)(`a real S3 server${whyNot === null ? "" : ` (skipped: ${whyNot})`}`, () => {
  let server: S3Server;
  beforeAll(async () => void (server = await S3Server.start()));
  afterAll(() => server.stop());

  function open(url: string, environment: Record<string, string> = {}): ObjectStore {
    const store = nodeObjectStores({ disk: new NodeDisk(), clock: nodeClock, environment: { ...server.environment, ...environment } }).open(
      url,
    );
    onTestFinished(() => store.close());
    return store;
  }

  objectStoreContract("S3", () => open(server.url(`env=test/${randomUUID()}`)), 1005);

  test("a prefix does not see the objects of a longer one", async () => {
    await open(server.url("shop-2")).put("a", [], signal);
    expect(await listed(open(server.url("shop")))).toEqual([]);
  });

  test("a wrong bucket, key or secret is explained", async () => {
    const refused = (fix: string): object => ({ kind: "refused", message: expect.stringContaining(fix) });
    await expect(listed(open("s3://other/shop"))).rejects.toMatchObject(refused('create the bucket "other"'));
    await expect(open("s3://other/shop").get("a", null, signal)).rejects.toMatchObject(refused('create the bucket "other"'));
    await expect(listed(open(server.url("a"), { AWS_ACCESS_KEY_ID: "wrong" }))).rejects.toMatchObject(refused("check AWS_ACCESS_KEY_ID"));
    const wrongSecret = open(server.url("a"), { AWS_SECRET_ACCESS_KEY: "wrong" });
    await expect(wrongSecret.put("a", [randomBytes(8e6)], signal)).rejects.toMatchObject(refused("check AWS_SECRET_ACCESS_KEY"));
  });

  test("acknowledged objects are there after the server was killed", async () => {
    const store = open(server.url("killed"));
    const objects = [0, 10, 5000, 9e6, 300].map((size) => randomBytes(size));
    await Promise.all(objects.map((bytes, at) => store.put(`packs/${at}`, [bytes], signal)));
    await server.kill();
    await expect(listed(store)).rejects.toMatchObject({ kind: "unavailable", message: expect.stringContaining(server.endpoint) });
    await server.resume();
    for (const [at, bytes] of objects.entries()) expect(bytes.equals(await store.get(`packs/${at}`, null, signal))).toBe(true);
  });
});
