import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { dialWithin, nodeHost, type Session } from "@ottla/host";
import { ProtocolError, services } from "@ottla/protocol";
import { expect, onTestFinished, test } from "vitest";
import type { Caller } from "./callers.ts";
import { Gateway } from "./gateway.ts";

const host = nodeHost();
const caller: Caller = {
  key: "ann",
  user: null,
  proof: null,
  network: () => host.network,
  requirePermission: () => {},
  requireCallPermission: () => {},
  countWork: () => 0,
  registry: async () => ({ status: 404, body: {} }),
};

/** A gateway behind a server of its own. */
async function open(authenticate: () => Promise<Caller>): Promise<{ gateway: Gateway; url: string }> {
  const gateway = new Gateway({
    host,
    permittedOrigins: [],
    isReadOnly: false,
    hasRights: false,
    maxMessageBytes: 1 << 20,
    grpcSecurityProtocol: "PLAINTEXT",
    failed: (error) => expect.unreachable(String(error)),
  });
  const server = createServer(
    (request, response) =>
      void gateway.handle({
        request,
        response,
        url: new URL(request.url ?? "", "http://localhost"),
        isEncrypted: false,
        hasSessionCookie: false,
        authenticate,
        logIn: () => expect.unreachable(),
        logOut: () => expect.unreachable(),
      }),
  ).listen(0, "127.0.0.1");
  onTestFinished(async () => {
    server.closeAllConnections();
    server.close();
    await gateway.close();
  });
  await once(server, "listening");
  return { gateway, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

test("300 open gRPC calls do not block the HTTP API", async () => {
  const { gateway, url } = await open(() => Promise.resolve(caller));
  const reading = { name: services.read, accept: (session: Session) => gateway.accept(session, caller) };
  const calls = Array.from({ length: 300 }, () => dialWithin(reading, {}, { dialling: "a program", accepting: "this node" }));
  const answer = await fetch(`${url}/api`);
  expect([answer.status, await answer.json()]).toEqual([200, expect.objectContaining({ readOnly: false })]);
  for (const call of await Promise.all(calls)) call.close();
});

test("a starting node sends an EventSource an empty stream, because an EventSource does not reconnect after an error status", async () => {
  const { url } = await open(() => Promise.reject(new ProtocolError("BROKER_NOT_AVAILABLE", "Node 1 is not ready;\ndata: try again")));
  const records = `${url}/api/topics/orders/records`;
  expect((await fetch(records)).status).toBe(503);
  const response = await fetch(records, { headers: { accept: "text/event-stream" } });
  expect([response.status, response.headers.get("content-type")]).toEqual([200, "text/event-stream"]);
  expect(await response.text()).toMatch(/^:.*not ready.*\n$/);
});

test("finished requests leak nothing in the AbortSignal of their login session", async () => {
  const { signal } = new AbortController();
  const { url } = await open(() => Promise.resolve({ ...caller, signal }));
  const sizesAfterRequest = async (): Promise<unknown[]> => {
    await (await fetch(`${url}/api`)).json();
    // An entry is too small to show in the heap's size, so this looks at the collections that Node.js keeps in the signal.
    return Object.getOwnPropertySymbols(signal).map((key) => Reflect.get(signal, key)?.size);
  };
  expect(await sizesAfterRequest()).toEqual(await sizesAfterRequest());
});
