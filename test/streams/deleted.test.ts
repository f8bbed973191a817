import { Ottla, string } from "@ottla/client";
import { type Logger, silentLogger } from "@ottla/host";
import { run, stream } from "@ottla/streams";
import { TestNode } from "@ottla/testbed";
import { expect, test } from "vitest";
import { counted, counting, letters } from "./counting.test.kit.ts";

test("a deleted input topic is logged, and read again once it is recreated", async () => {
  await using rig = await counting();
  await rig.admin.deleteTopics([letters.name]);
  await expect.poll(() => rig.told).toContainEqual(expect.stringMatching(/"letters" was deleted; .*ottla topic create letters/));
  await rig.create(letters);
  await rig.send();
  await expect.poll(() => rig.app.store(rig.counts).get("a")).toBe(2);
});

test("counts behind groupBy continue when the input is recreated with fewer partitions", async () => {
  await using rig = await counting(2);
  await rig.admin.deleteTopics([letters.name]);
  await rig.create(letters);
  await rig.send();
  await expect.poll(() => rig.app.store(rig.counts).get("a")).toBe(2);
});

test("a program with several inputs goes on once all of them are there again", async () => {
  await using node = await TestNode.start({ "auto.create.topics.enable": "false" });
  await using ottla = new Ottla({ bootstrap: node.bootstrap, logger: silentLogger });
  const admin = ottla.admin();
  const create = (name: string) => admin.createTopic({ name, partitions: 1 });
  for (const name of ["left", "right", "both"]) await create(name);
  const [left, right] = [stream("left", string()), stream("right", string())];
  const told: string[] = [];
  const logger: Logger = { ...silentLogger, warn: (_, text) => void told.push(text) };
  const options = { bootstrap: node.bootstrap, id: "merging", stateDirectory: node.directory, logger };
  await using app = await run(left.merge(right).to("both"), options);
  await admin.deleteTopics(["left", "right"]);
  await expect.poll(() => app.status.partitions).toEqual([]);
  await create("left");
  await expect.poll(() => told).toContainEqual(expect.stringMatching(/resumes from its last transaction/));
  await create("right");
  for (const name of ["left", "right"]) await ottla.producer().send(name, { value: name });
  const found = new Set<string>();
  await using consumer = ottla.consumer({ assign: ["both"], offsetReset: "earliest", count: 2 });
  for await (const { value } of consumer) found.add(String(value));
  expect(found).toEqual(new Set(["left", "right"]));
});

test("results wait for a deleted output until it is made again", async () => {
  await using rig = await counting();
  await rig.admin.deleteTopics([counted.name]);
  await rig.send();
  await expect.poll(() => rig.app.status.state).toBe("recovering");
  await rig.create(counted);
  await expect.poll(() => rig.app.store(rig.counts).get("a")).toBe(2);
});

test.each(["program-counts-input", "program-counts-changelog"])(
  "a program fails when its internal topic %s is deleted, and does not start again under the same id",
  async (name) => {
    await using rig = await counting();
    await rig.admin.deleteTopics([name]);
    await rig.send().catch(() => {});
    const told = new RegExp(`^The topic "${name}" of program "program" was deleted.*new id.*delete "program-program"`);
    await expect(rig.app.finished).rejects.toThrow(told);
    await rig.app.close();
    await expect(rig.start()).rejects.toThrow(told);
  },
);
