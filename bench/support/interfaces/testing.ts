import { Node } from "@ottla/node";
import { startCluster } from "@ottla/test";
import { orders, parseOrder } from "./orders.ts";
import type { Entry } from "./trial.ts";

export const testing: Entry[] = [
  {
    name: "test: start a cluster, send and receive",
    beside: "an embedded node and our client",
    counts: [10, 5_000],
    ours: (trial) =>
      trial.time(async () => {
        await using cluster = await startCluster({ topics: [{ name: "orders", partitions: trial.partitions }] });
        await cluster.send(
          "orders",
          orders(trial.count).map((value) => ({ key: value.customer, value })),
        );
        return (await cluster.received("orders", trial.count)).map(({ value }) => JSON.stringify(value));
      }),
    plain: (trial) =>
      trial.time(async () => {
        const config = { "data.dir": trial.path, listeners: "127.0.0.1:0", "grpc.listeners": "127.0.0.1:0", "http.listeners": "" };
        await using node = await Node.start({ config });
        await using ottla = trial.client({ bootstrap: node.bootstrap });
        await ottla.admin().createTopic({ name: "orders", partitions: trial.partitions });
        await ottla.producer().sendAll("orders", trial.records());
        const records = await Array.fromAsync(ottla.consumer({ assign: ["orders"], offsetReset: "earliest", count: trial.count }));
        return records.map(({ value }) => JSON.stringify(parseOrder(value)));
      }),
  },
];
