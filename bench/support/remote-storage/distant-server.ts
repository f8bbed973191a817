import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { freePort } from "../../../test/rigs/ports.ts";
import { LateWay } from "../../../test/rigs/faulty/late-way.ts";

/** A proxy on loopback that delays each request to a server there. Responses are not slowed down.
 * @param endpoint the server's URL */
export async function distantServer(endpoint: string, delayMs: number): Promise<{ readonly endpoint: string } & Disposable> {
  const sockets = new Set<Socket>();
  const proxy = createServer({ noDelay: true }, (client) => {
    const server = connect({ host: "127.0.0.1", port: Number(new URL(endpoint).port), noDelay: true });
    for (const socket of [client, server]) {
      sockets.add(socket);
      socket.once("close", () => sockets.delete(socket));
      socket.on("error", () => [client, server].forEach((end) => end.destroy()));
    }
    client.once("close", () => server.destroy());
    new LateWay(client, server, () => delayMs).flow();
    server.pipe(client);
  });
  const port = await freePort();
  await once(proxy.listen(port, "127.0.0.1"), "listening");
  return {
    endpoint: `http://127.0.0.1:${port}`,
    [Symbol.dispose]() {
      proxy.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
