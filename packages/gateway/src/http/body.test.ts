import { once } from "node:events";
import { createServer, IncomingMessage, request as httpRequest, type ServerResponse } from "node:http";
import { type AddressInfo, Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { closeIfBodyStalls, readJsonBody } from "./body.ts";
import { RequestBody } from "./request-body.ts";

test("a body is not waited for when its sender has gone before anybody reads it", async () => {
  const request = new IncomingMessage(new Socket());
  await expect(readJsonBody(request, AbortSignal.abort(new Error("the client has gone")), null)).rejects.toThrow("the client has gone");
});

const SILENCE_MS = 3_600_000;

/**
 * Begins a POST to a server of its own, and returns both ends once the server has the request. The tests fire the server's timeout
 * themselves.
 */
async function post(bytes: number) {
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  const sender = httpRequest(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, { method: "POST" });
  sender.on("error", () => {});
  sender.write("x".repeat(bytes));
  const [request, response] = (await once(server, "request")) as [IncomingMessage, ServerResponse];
  closeIfBodyStalls(request, response, SILENCE_MS);
  return { sender, request, response, body: new RequestBody(request, new AbortController().signal) };
}

test("the idle timeout does not end a request whose body the server has paused, and restarts when reading resumes", async () => {
  const { sender, request, response, body } = await post(1_000_000);
  sender.end();
  await expect.poll(() => request.isPaused()).toBe(true);
  response.emit("timeout");
  const setTimeout = vi.spyOn(response, "setTimeout");
  let bytes = 0;
  for await (const chunk of body) bytes += chunk.length;
  expect(bytes).toBe(1_000_000);
  expect(setTimeout).toHaveBeenCalledWith(SILENCE_MS);
  expect(setTimeout).toHaveBeenLastCalledWith(0);
});

test("a sender that is silent in the middle of its body loses its connection", async () => {
  const { sender, response } = await post(1);
  response.emit("timeout");
  await expect(once(sender, "response")).rejects.toThrow("socket hang up");
});

test("a body that is cut off ends with an error, and never like a whole one", async () => {
  const { sender, body } = await post(1);
  expect(await body.next()).toMatchObject({ value: Buffer.from("x") });
  sender.destroy();
  await expect(body.next()).rejects.toThrow("aborted");
});

test("a body that is destroyed fails its reader, and the rest of it is dropped so that the sender can finish", async () => {
  const { sender, request, body } = await post(1_000_000);
  sender.end();
  await expect.poll(() => request.isPaused()).toBe(true);
  body.destroy();
  await Promise.all([once(request, "end"), expect(body.next()).rejects.toThrow("was closed")]);
});
