import { writeFile } from "node:fs/promises";
import { Node } from "@ottla/node";
import { type Cluster, explore, startCluster } from "@ottla/test";
import { command } from "../../../test/rigs/node-process.ts";
import { capture } from "../run-ottla.ts";
import { PLAIN_COMMAND } from "./commands.ts";
import { orders, parseOrder } from "./orders.ts";
import type { Entry, Side, Trial } from "./trial.ts";

function embeddedNode({ path }: Trial): Promise<Node> {
  return Node.start({ config: { "data.dir": path, listeners: "127.0.0.1:0", "grpc.listeners": "127.0.0.1:0", "http.listeners": "" } });
}

/** The arguments with which the plain program describes the topic `orders`, and what it prints of the partitions. */
const DESCRIBE = ["admin", "describeTopics", '[["orders"]]'];
const partitionsIn = (output: string): string[] => output.match(/"partition":\d+/g) ?? [];

function fillsCluster(fill: (trial: Trial, cluster: Cluster) => Promise<unknown>): Side {
  return async (trial) => {
    await using cluster = await startCluster({ topics: [{ name: "orders", partitions: trial.partitions }] });
    const lines = trial
      .records()
      .map((record, offset) =>
        JSON.stringify({ topic: "orders", partition: offset % trial.partitions, offset, timestamp: Date.now(), ...record }),
      );
    await writeFile(trial.path, lines.join("\n"));
    await trial.time(() => fill(trial, cluster));
    return (await cluster.received("orders", trial.count)).map(({ value }) => JSON.stringify(value));
  };
}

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
        await using node = await embeddedNode(trial);
        await using ottla = trial.client({ bootstrap: node.bootstrap });
        await ottla.admin().createTopic({ name: "orders", partitions: trial.partitions });
        await ottla.producer().sendAll("orders", trial.records());
        const records = await Array.fromAsync(ottla.consumer({ assign: ["orders"], offsetReset: "earliest", count: trial.count }));
        return records.map(({ value }) => JSON.stringify(parseOrder(value)));
      }),
  },
  {
    name: "test: cluster.load",
    beside: "cluster.send",
    counts: [5_000],
    ours: fillsCluster(({ path }, cluster) => cluster.load(path)),
    plain: fillsCluster((trial, cluster) => cluster.send("orders", trial.records())),
  },
  {
    name: "test: ottla test",
    beside: "an embedded node and the same program",
    counts: [1],
    ours: (trial) =>
      trial.time(async () => {
        const program = ["sh", "-c", 'exec "$0" "$1" "$OTTLA_BOOTSTRAP" "$2" "$3" "$4"', process.execPath, PLAIN_COMMAND, ...DESCRIBE];
        return partitionsIn(await capture(process.execPath, [command, "test", "--topic", `orders:${trial.partitions}`, "--", ...program]));
      }),
    plain: (trial) =>
      trial.time(async () => {
        await using node = await embeddedNode(trial);
        await using ottla = trial.client({ bootstrap: node.bootstrap });
        await ottla.admin().createTopic({ name: "orders", partitions: trial.partitions });
        return partitionsIn(await capture(process.execPath, [PLAIN_COMMAND, node.bootstrap.join(","), ...DESCRIBE]));
      }),
  },
  {
    name: "test: explore, one seed",
    beside: "three brokers of startCluster without faults",
    counts: [100],
    async ours(trial) {
      const records = trial.records();
      let stored: string[] = [];
      await trial.time(() =>
        explore({ topics: [{ name: "orders", partitions: trial.partitions }], seeds: 1 }, ({ spawn, check }) => {
          spawn("shop", (ottla) => ottla.producer().sendAll("orders", records), { dies: false });
          check("the orders are read", (topics) => void (stored = topics("orders").map(({ key }) => String(key))));
        }),
      );
      return stored;
    },
    plain: (trial) =>
      trial.time(async () => {
        await using cluster = await startCluster({ brokers: 3, topics: [{ name: "orders", partitions: trial.partitions }] });
        await cluster.send("orders", trial.records());
        return (await cluster.received("orders", trial.count)).map(({ key }) => String(key));
      }),
  },
];
