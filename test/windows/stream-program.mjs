// A cluster for tests, and a program whose id is a name that Windows keeps for a device.
import { json } from "@ottla/client";
import { run, stream } from "@ottla/streams";
import { startCluster } from "@ottla/test";

const cluster = await startCluster({ brokers: 3, topics: ["orders"] });
const counts = stream("orders", json())
  .groupBy(({ item }) => item)
  .count()
  .to("counts");
const app = await run(counts, { bootstrap: cluster.bootstrap, id: "aux.1" });
await cluster.leaderOf("orders").kill();
// Under Wine on a busy machine, a failover can take longer than the default timeout.
const wait = { timeoutMs: 60_000 };
for (const item of ["tea", "tea", "milk"]) await cluster.send("orders", { key: item, value: { item } }, wait);
const received = await cluster.received("counts", 3, wait);
console.log(JSON.stringify(received.map(({ key, value }) => [key, value])));
await app.close();
await cluster.close();
