import { json } from "@ottla/client";
import { stream, table } from "@ottla/streams";
import { expect, test } from "vitest";
import { PROTOCOLS, simulated } from "./simulated.test.kit.ts";

const orders = () => stream("in", json<string>());

test.each(PROTOCOLS)("partitions are not added to a topic on whose partitions an application's state depends (%s)", (protocol) =>
  simulated({ protocol }, async (scene) => {
    const admin = scene.ottla.admin();
    const refusal = { error: "POLICY_VIOLATION", message: expect.stringMatching(/stream application "p".*ottla streams reset p.*--force/) };
    {
      await using _app = await scene.start(orders().group().count().to("out"));
      await scene.send({ key: "ann", value: '"book"' });
      await scene.wait(2_000);
      await expect(admin.createPartitions("in", 6)).rejects.toMatchObject(refusal);
    }
    await expect(admin.createPartitions("in", 6, { validateOnly: true })).rejects.toMatchObject(refusal);
    await admin.createPartitions("out", 6);
    await admin.createPartitions("in", 6, { force: true });
    await expect(scene.start(orders().group().count().to("out"))).rejects.toThrow(/input now has 6.*ottla streams reset p/);
  }),
);

test.each(PROTOCOLS)("partitions are added to a topic that the running version of an application no longer reads (%s)", (protocol) =>
  simulated({ protocol }, async (scene) => {
    const admin = scene.ottla.admin();
    await admin.createTopic({ name: "clicks", partitions: 2 });
    const counts = (topic: string) => stream(topic, json<string>()).group().count();
    {
      await using _app = await scene.start([counts("in").to("out"), counts("clicks")]);
      await scene.wait(10_000);
    }
    await using _app = await scene.start(counts("in").to("out"));
    await scene.wait(10_000);
    await expect(admin.createPartitions("in", 6)).rejects.toThrow(/stream application "p"/);
    await admin.createPartitions("clicks", 6);
  }),
);

test("partitions are not added to the topic of a table, but to that of a stream which is joined with it by another key", () =>
  simulated({}, async (scene) => {
    const admin = scene.ottla.admin();
    await admin.createTopic({ name: "prices", partitions: 2 });
    const priced = orders().join(
      table("prices", json<number>()),
      (item) => item,
      (_, price) => price,
    );
    await using _app = await scene.start(priced.to("out"));
    await scene.wait(2_000);
    await expect(admin.createPartitions("prices", 6)).rejects.toThrow(/stream application "p"/);
    await admin.createPartitions("in", 6);
  }));

test.each(PROTOCOLS)("counts behind groupBy continue after partitions are added to the input, also after a restart (%s)", (protocol) =>
  simulated({ protocol }, async (scene) => {
    const counts = () =>
      orders()
        .groupBy((item) => item)
        .count()
        .to("out");
    const sendTo = async (partition: number): Promise<void> => {
      await using producer = scene.ottla.producer({ lingerMs: 0 });
      await producer.send("in", { value: '"book"', partition });
      await scene.wait(30_000);
    };
    {
      await using _app = await scene.start(counts());
      await sendTo(0);
      await scene.ottla.admin().createPartitions("in", 6);
      await sendTo(5);
    }
    expect(await scene.values()).toEqual(["1", "2"]);
    await using _app = await scene.start(counts());
    await sendTo(4);
    expect(await scene.values()).toEqual(["1", "2", "3"]);
  }),
);
