import { once } from "node:events";
import { writeFileSync } from "node:fs";
import https from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { nodeClock } from "@ottla/host";
import { expect, onTestFinished, test } from "vitest";
import { temporaryDirectory } from "../../packages/host/src/contract/temporary-directory.ts";
import { NodeDisk } from "../../packages/host/src/node/disk/node-disk.ts";
import { nodeObjectStores } from "../../packages/host/src/node/object-stores/node-object-stores.ts";
import { TestAuthority } from "../../packages/runtime/src/node/network/tls/certificates.test.kit.ts";

const caFile = join(temporaryDirectory(), "ca.pem");

test("an S3 server with a private CA is trusted only with AWS_CA_BUNDLE", async () => {
  const authority = await TestAuthority.create();
  writeFileSync(caFile, authority.cert);
  const { cert, key } = await authority.issue({ names: ["127.0.0.1"] });
  const server = https.createServer({ cert, key }, (_, response) => response.end("object"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const read = async (variables: Record<string, string>): Promise<string> => {
    const environment = { AWS_ACCESS_KEY_ID: "key", AWS_SECRET_ACCESS_KEY: "secret", ...variables };
    const url = `s3://backups?endpoint=https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const store = nodeObjectStores({ disk: new NodeDisk(), clock: nodeClock, environment }).open(url);
    onTestFinished(() => store.close());
    return Buffer.from(await store.get("a", null, new AbortController().signal)).toString();
  };
  await expect(read({})).rejects.toMatchObject({ kind: "refused", message: expect.stringContaining("AWS_CA_BUNDLE") });
  expect(await read({ AWS_CA_BUNDLE: caFile })).toBe("object");
});
