import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const IDS = [1, 2, 3];
const place = { topic: "jobs", partition: 0 };

test("a warning is logged when a share group may skip records that a second unclean election has brought back", async () => {
  await using nodes = new SimulatedNodes();
  const { clock } = nodes;
  await nodes.start(IDS, IDS);
  const ottla = nodes.client("node-3:9093");
  const admin = ottla.admin();
  await clock.run(admin.createTopic({ name: place.topic, assignments: [[1, 2]], configs: { "min.insync.replicas": "1" } }));
  const send = (value: string) => clock.run(ottla.producer().send(place.topic, { value }));
  const done: string[] = [];
  const work = async () => {
    const worker = ottla.consumer({ shareGroup: "workers", topics: [place.topic], offsetReset: "earliest" });
    const running = worker.run({ eachRecord: ({ value }) => void done.push(String(value)) });
    await clock.advance(5_000);
    await clock.run(Promise.all([running, worker.close()]));
  };
  const replaceLeader = async (leader: number, successor: number) => {
    await nodes.stop(leader);
    await nodes.start([successor], IDS);
    await clock.advance(15_000);
    await clock.run(admin.electLeaders([place], { unclean: true }));
    await clock.advance(5_000);
  };
  const reports = () => nodes.warnings.filter((text) => text.includes("the group skips those records"));

  await nodes.stop(2);
  await send("lost");
  await replaceLeader(1, 2);
  await send("replacement");
  await work();
  expect(reports()).toEqual([]);
  await replaceLeader(2, 1);
  await send("new");
  await work();
  expect(done).toEqual(["replacement", "new"]);
  expect(reports()).toEqual([expect.stringContaining("continues at offset 1 of partition 0 of topic jobs")]);
});
