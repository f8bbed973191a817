import { string } from "@ottla/client";
import { delay, silentLogger } from "@ottla/host";
import { run, stream } from "@ottla/streams";
import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";
import { PROTOCOLS } from "./simulated.test.kit.ts";

test.each(PROTOCOLS)(
  "after a takeover, the other tasks run although one changelog partition has no leader (%s)",
  { tags: "slow" },
  async (protocol) => {
    await using nodes = new SimulatedNodes();
    const { clock, program: host } = nodes;
    const ottla = nodes.client();
    const admin = ottla.admin();
    const counts = stream("visits", string()).group().count({ name: "counts" });
    const bootstrap = protocol === "grpc" ? "node-1:9093" : "node-1:9092";
    const start = (stateDirectory: string) =>
      clock.run(run(counts.to("out"), { bootstrap, host, logger: silentLogger, id: "p", stateDirectory }));
    const wait = (ms: number): Promise<void> => clock.run(delay(clock, ms));
    await nodes.start([1], [1]);
    await clock.run(
      admin.createTopics([
        { name: "visits", partitions: 8 },
        { name: "out", partitions: 1 },
      ]),
    );
    const [staying, leaving] = [await start("/one"), await start("/two")];
    try {
      await wait(10_000);
      const [stuck = -1, ...others] = leaving.status.partitions.map(({ partition }) => partition);
      expect(others).toHaveLength(3);
      const topic = (await clock.run(admin.listTopics())).find((name) => name.endsWith("changelog")) ?? "";
      await nodes.start([2], [1]);
      await clock.run(admin.reassignPartitions([{ topic, partition: stuck, replicas: [2] }]));
      await wait(5_000);
      await nodes.stop(2);
      await clock.run(leaving.close());
      const records = others.map((partition) => ({ key: `key-${partition}`, value: "x", partition }));
      await clock.run(ottla.producer().sendAll("visits", records));
      await wait(10_000);
      const results = async (): Promise<string[]> => {
        await using consumer = ottla.consumer({ assign: ["out"], offsetReset: "earliest", until: "end" });
        return await Array.fromAsync(consumer, ({ key, value }) => `${String(key)}: ${String(value)}`);
      };
      expect((await clock.run(results())).toSorted()).toEqual(records.map(({ key }) => `${key}: 1`).toSorted());
    } finally {
      await clock.run(Promise.all([staying.close(), leaving.close()]));
    }
  },
);
