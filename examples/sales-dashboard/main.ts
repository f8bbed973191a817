// Shows the sales of examples/sales-per-minute on a page that stays up to date:
//
//   npm run example sales-dashboard [PORT]
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { Ottla } from "@ottla/client";
import { type App, run } from "@ottla/streams";
import { perMinute } from "../sales-per-minute/sales.ts";
import { openShop, sell } from "../sales-per-minute/shop.ts";
import { page } from "./page.ts";

const bootstrap = process.env.OTTLA_BOOTSTRAP ?? "localhost:9093";
const stop = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => stop.abort());

const port = Number(process.argv[2] ?? 8080);
await main().catch((error: NodeJS.ErrnoException) => {
  const isTaken = error.code === "EADDRINUSE";
  console.error(isTaken ? `Port ${port} is in use: choose another one, as in npm run example sales-dashboard ${port + 1}` : error.message);
  process.exitCode = 1;
});

async function main(): Promise<void> {
  await using ottla = new Ottla({ bootstrap });
  await ottla.connect({ timeoutMs: 5_000 });
  await openShop(ottla);
  await using app = await run(perMinute, {
    bootstrap,
    id: "sales",
    listen: 0,
    signal: stop.signal,
    stateDirectory: process.env.STATE,
  });
  const server = createServer((request, response) => {
    if (request.url !== "/sales") return void response.setHeader("content-type", "text/html; charset=utf-8").end(page);
    void recentSales(app)
      .catch((error: Error) => ({ error: error.message }))
      .then((answer) => response.setHeader("content-type", "application/json").end(JSON.stringify(answer)));
  });
  await once(server.listen(port, "localhost"), "listening");
  console.log(`Look at http://localhost:${(server.address() as AddressInfo).port}`);
  try {
    await Promise.race([app.finished, sell(ottla, stop.signal)]);
  } finally {
    server.close();
    server.closeAllConnections();
  }
}

/** The sales of each country and minute in the last ten minutes, from all processes of the application. */
async function recentSales(app: App): Promise<{ results: object[] }> {
  const results: object[] = [];
  for await (const [{ key }, value] of app.store(perMinute).all({ from: "-10m" })) results.push({ key, value });
  return { results };
}
