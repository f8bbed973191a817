import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import type { Node } from "@ottla/node";
import type { NodeConfig } from "@ottla/settings";

const ADMIN_PORT = 9644;
const READY_PATH = "/v1/status/ready";
/** How long a request waits for a node that is starting. */
const START_WAIT_MS = 1000;

/** Serves the one path of Redpanda's admin API that health checks ask, on the interface of the node's own health checks. */
export function serveRedpandaReadiness(config: NodeConfig, starting: Promise<Node>, warn: (text: string) => void): Disposable | null {
  const [http] = config.httpListeners;
  if (http === undefined || http.port === ADMIN_PORT) return null;
  const started = starting.catch(() => null);
  const server = createServer((request, response) => {
    if (request.url !== READY_PATH) return void response.writeHead(404).end(`Of Redpanda's admin API, Ottla has only ${READY_PATH}\n`);
    void Promise.race([started, sleep(START_WAIT_MS, null, { ref: false })]).then((node) => {
      const isReady = node?.health.serving === true;
      response.writeHead(isReady ? 200 : 503, { "content-type": "application/json" });
      response.end(JSON.stringify({ status: isReady ? "ready" : "booting" }));
    });
  });
  server.maxConnections = 100;
  // Nodes on one host's network cannot all have the port, and need it for nothing else.
  server.on("error", ({ message }) => warn(`Health checks cannot ask Redpanda's admin port: ${message}`)).listen(ADMIN_PORT, http.host);
  return { [Symbol.dispose]: () => server.close().closeAllConnections() };
}
