import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { messageOf, type Metric, prometheusText } from "@ottla/host";
import { MirrorError } from "@ottla/mirror";
import { formatAddress } from "@ottla/protocol";
import { parseWholeNumber } from "../option-values.ts";

/** @param address a port, or host:port */
export async function serveMetrics(address: string, metrics: () => Metric[]): Promise<AsyncDisposable & { readonly url: string }> {
  const colon = address.lastIndexOf(":");
  const host = colon <= 0 ? "127.0.0.1" : address.slice(0, colon).replace(/^\[|\]$/g, "");
  const port = parseWholeNumber("The port of --metrics", address.slice(colon + 1), 0, 65_535);
  const server = createServer(({ url }, response) => {
    if (url?.split("?")[0] !== "/metrics") response.writeHead(404).end("This port serves only /metrics\n");
    else response.writeHead(200, { "content-type": "text/plain; version=0.0.4" }).end(prometheusText(metrics()));
  });
  await once(server.listen(port, host), "listening").catch((cause: unknown) => {
    throw new MirrorError("CANNOT_LISTEN", `Cannot serve --metrics ${address}: ${messageOf(cause)}`, { cause });
  });
  return {
    url: `http://${formatAddress({ host, port: (server.address() as AddressInfo).port })}/metrics`,
    async [Symbol.asyncDispose]() {
      server.close().closeAllConnections();
      await once(server, "close");
    },
  };
}
