import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";

export interface CommitCutter extends Disposable {
  readonly port: number;
  /** How many of the next COMMITs of consumers and relays lose their response. */
  left: number;
  /** How many of the next BEGINs lose their connection. */
  begins: number;
}

/** A proxy that passes a COMMIT on, and closes the connection when the response comes. */
export async function startCommitCutter(serverPort: number): Promise<CommitCutter> {
  const proxy = createServer({ noDelay: true }, (client) => {
    const server = connect({ port: serverPort, host: "127.0.0.1", noDelay: true });
    let [hasWritten, isDoomed] = [false, false];
    const close = (): void => [client, server].forEach((socket) => socket.destroy());
    for (const socket of [client, server]) socket.on("error", close).on("close", close);
    client.pipe(server);
    client.on("data", (chunk) => {
      const text = chunk.toString("latin1");
      if (cutter.begins > 0 && /begin|start transaction/i.test(text)) {
        cutter.begins--;
        close();
      }
      hasWritten ||= /delete .*from|insert into (ledger|seen)/.test(text);
      if (!hasWritten || !/(?<!auto)commit/i.test(text)) return;
      hasWritten = false;
      isDoomed = cutter.left > 0;
      if (isDoomed) cutter.left--;
    });
    server.on("data", (chunk) => (isDoomed ? close() : client.write(chunk)));
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const cutter = { port: (proxy.address() as AddressInfo).port, left: 0, begins: 0, [Symbol.dispose]: () => void proxy.close() };
  return cutter;
}
