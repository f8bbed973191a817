import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const joining = { "controller.quorum.bootstrap.servers": "node-1:9095" };

test.each(["node-1:9093", "node-1:9092"])(
  "the verdict at %s says when the files were checked, and shows a balance without counting it as a trouble",
  { tags: "slow" },
  async (address) => {
    await using nodes = new SimulatedNodes();
    const { clock } = nodes;
    await nodes.start([1], []);
    const ottla = nodes.client();
    await clock.run(ottla.admin().createTopic({ name: "orders", partitions: 2 }));
    const producer = ottla.producer({ compression: "none" });
    for (let batch = 0; batch < 40; batch++)
      await clock.run(producer.send("orders", { value: new Uint8Array(50_000), partition: batch % 2 }));
    const admin = nodes.client(address, { protocol: address.endsWith("9092") ? "kafka" : "grpc" }).admin();
    await clock.advance(60_000);
    expect((await clock.run(admin.describeHealth())).brokers).toMatchObject([{ lastScrubMs: expect.any(Number) }]);

    await nodes.start([2], [], joining);
    await clock.run(ottla.admin().startBalance({ rate: 10_000 }));
    await clock.advance(15_000);
    expect(await clock.run(admin.describeHealth())).toMatchObject({
      verdict: "healthy",
      underWay: ["a balance (0 of 1 move done)", "1 partition is being moved"],
    });
  },
);
