import { once } from "node:events";
import { createServer as createPlainServer, type RequestListener } from "node:http";
import { createServer } from "node:https";
import type { AddressInfo, Server } from "node:net";
import { afterAll, expect, test, vi } from "vitest";
import { TestAuthority } from "../../packages/runtime/src/node/network/tls/certificates.test.kit.ts";
import { readTokenKeys } from "../../packages/node/src/http/read-token-keys.ts";

const servers: Server[] = [];
afterAll(() => {
  vi.unstubAllEnvs();
  for (const server of servers) server.close();
});

async function listen(server: Server): Promise<number> {
  servers.push(server.listen(0, "127.0.0.1"));
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}

const redirectTo =
  (location: () => string): RequestListener =>
  (_, response) =>
    void response.writeHead(302, { location: location(), connection: "close" }).end();

test("the error for an unreachable JWKS server gives the reason, and suggests NODE_EXTRA_CA_CERTS for a private CA", async () => {
  const secured = await listen(createServer(await (await TestAuthority.create()).issue(), (_, response) => void response.end("{}")));
  const signal = AbortSignal.timeout(60_000);
  await expect(readTokenKeys(`https://127.0.0.1:${secured}/keys`, signal)).rejects.toThrow(
    /^https:\/\/127.0.0.1:\d+ cannot be reached: .*certificate.*; if a private CA .* NODE_EXTRA_CA_CERTS of this node$/,
  );
  const closed = createPlainServer();
  const port = await listen(closed);
  await new Promise((resolve) => closed.close(resolve));
  await expect(readTokenKeys(`http://127.0.0.1:${port}/keys`, signal)).rejects.toThrow(
    /cannot be reached: connect ECONNREFUSED 127.0.0.1:\d+$/,
  );
});

test("keys are read through redirects, but never from https on to http", async () => {
  // `fetch` knows no authority of a test.
  vi.stubEnv("NODE_TLS_REJECT_UNAUTHORIZED", "0");
  const certificate = await (await TestAuthority.create()).issue();
  const asked: string[] = [];
  const plain = await listen(
    createPlainServer((request, response) => {
      asked.push(request.url ?? "");
      response.setHeader("connection", "close").end("{}");
    }),
  );
  const downwards = await listen(
    createServer(
      certificate,
      redirectTo(() => `http://127.0.0.1:${plain}/forged`),
    ),
  );
  const sideways = await listen(createPlainServer(redirectTo(() => "/again")));
  const moved = await listen(createPlainServer(redirectTo(() => `http://127.0.0.1:${plain}/keys`)));
  const signal = AbortSignal.timeout(60_000);

  await expect(readTokenKeys(`https://127.0.0.1:${downwards}/keys`, signal)).rejects.toThrow(
    `https://127.0.0.1:${downwards}/keys redirects from https:// to http://, where the keys could be forged; configure their https URL directly`,
  );
  await expect(readTokenKeys(`http://127.0.0.1:${sideways}/`, signal)).rejects.toThrow("redirects more than 5 times");
  expect(await readTokenKeys(`http://127.0.0.1:${moved}/`, signal)).toBe("{}");
  expect(asked).toEqual(["/keys"]);
});
