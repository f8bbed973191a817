import type { IncomingMessage, ServerResponse } from "node:http";
import { PassThrough } from "node:stream";
import { memoryHost } from "@ottla/host";
import { expect, test } from "vitest";
import { RegistryRequests } from "./registry-requests.ts";

/** Posts a schema in 100 pieces, one each second, and returns the status of the response. */
async function postSlowly(pieceBytes: number): Promise<number> {
  const { clock } = memoryHost({ seed: 1 });
  const request = Object.assign(new PassThrough(), { method: "POST", headers: {}, socket: {} });
  let status = 0;
  const response = Object.assign(new PassThrough(), { setHeader() {}, writeHead: (code: number) => ((status = code), response) });
  request.write('"');
  for (let piece = 1; piece <= 100; piece++) clock.after(piece * 1_000, () => request.write("x".repeat(pieceBytes)));
  clock.after(101_000, () => request.end('"'));
  const handled = new RegistryRequests(clock, []).handle({
    request: request as unknown as IncomingMessage,
    response: response as unknown as ServerResponse,
    path: "/subjects/orders-value/versions",
    isEncrypted: false,
    isReadOnly: false,
    authenticate: async () => ({ key: "ann", user: null, registry: async () => ({ status: 200, body: { id: 1 } }) }),
  });
  await clock.run(handled, 200_000);
  return status;
}

test("a large schema may take minutes to arrive, but a client that sends a byte now and then is rejected", async () => {
  expect(await postSlowly(10_000)).toBe(200);
  expect(await postSlowly(1)).toBe(504);
});
